// The tests of all packages are one program, which shares one store and is linked once.
package tests

import (
	"context"
	"errors"
	"os"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"kvd"
	"kvd/kvdtest"
	"kvd/recipes"
)

const long = time.Minute

var (
	ctx     = context.Background()
	store   *kvdtest.Store
	patient = recipes.Options{TTL: long, MaxWait: long}
)

func TestMain(m *testing.M) {
	store = must(kvdtest.Start())
	code := m.Run()
	store.Close()
	os.Exit(code)
}

// connect returns a client of an empty store.
func connect(t *testing.T) *kvd.Client {
	db := connectTo(t, store.Config())
	must(db.DeleteRange(ctx, kvd.AllKeys()))
	return db
}

// connectTo fails the test if a goroutine outlives the client.
func connectTo(t *testing.T, config kvd.Config) *kvd.Client {
	config.Logf = t.Logf
	db := must(kvd.Connect(config))
	t.Cleanup(func() {
		check(db.Close())
		awaitNoGoroutine(t, "created by kvd.", "kvd/internal/session", "kvd/recipes", "http2Client", "addrConn")
	})
	return db
}

func hasGoroutine(name string) bool {
	stacks := make([]byte, 1<<20)
	return strings.Contains(string(stacks[:runtime.Stack(stacks, true)]), name)
}

func awaitNoGoroutine(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		until(t, "the end of "+name, func() bool { return !hasGoroutine(name) })
	}
}

func until(t *testing.T, event string, happened func() bool) {
	t.Helper()
	for end := time.Now().Add(long); !happened(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for %s", event)
		}
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](result T, err error) T { check(err); return result }

func errorOf[T any](_ T, err error) error { return err }

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

func fails(t *testing.T, err, kind error, text string) {
	t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want %v with %q", err, kind, text)
	}
}

func together(count int, work func(int)) {
	var done sync.WaitGroup
	done.Add(count)
	for i := 0; i < count; i++ {
		go func(i int) { defer done.Done(); work(i) }(i)
	}
	done.Wait()
}

func within(t *testing.T, timeout time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	t.Cleanup(cancel)
	return ctx
}
