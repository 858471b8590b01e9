// Package clients runs Go's clientv3 and the packages that build on it against three nodes.
// All tests share the cluster; each has the keys under its own name.
package clients

import (
	"context"
	"fmt"
	"io"
	"os"
	"reflect"
	"sync"
	"testing"

	"../harness"
	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	"go.etcd.io/etcd/etcdserver/api/v3rpc/rpctypes"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/grpclog"
)

// A connection without retries to each node.
var conns []*grpc.ClientConn

func TestMain(m *testing.M) {
	clientv3.SetLogger(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard))
	conns = harness.DialAll()
	os.Exit(m.Run())
}

// A fixture is a test with a client of all nodes, a deadline and a key prefix.
type fixture struct {
	*testing.T
	c      *clientv3.Client
	ctx    context.Context
	prefix string
}

func begin(t *testing.T) *fixture {
	ctx, cancel := context.WithTimeout(context.Background(), 2*harness.Patience)
	t.Cleanup(cancel)
	f := &fixture{T: t, ctx: ctx, prefix: "/" + t.Name() + "/"}
	f.c = f.connect(harness.Endpoints...)
	return f
}

func (f *fixture) connect(endpoints ...string) *clientv3.Client {
	quiet := zap.NewProductionConfig()
	quiet.Level.SetLevel(zap.ErrorLevel)
	c := must(clientv3.New(clientv3.Config{Endpoints: endpoints, Context: f.ctx, LogConfig: &quiet,
		TLS: harness.TLS(), MaxCallSendMsgSize: 8 << 20}))
	f.Cleanup(func() { c.Close() })
	return c
}

// at returns a client of one node; any number stands for one.
func (f *fixture) at(node int) *clientv3.Client {
	return f.connect(harness.Endpoints[node%len(conns)])
}

func (f *fixture) session(node int) *concurrency.Session {
	return must(concurrency.NewSession(f.at(node), concurrency.WithTTL(300)))
}

// must panics on an error, which prints the place.
func must[T any](value T, err error) T {
	harness.Must(err)
	return value
}

func errorOf[T any](_ T, err error) error { return err }

func (f *fixture) equal(got, want interface{}) {
	f.Helper()
	if !reflect.DeepEqual(got, want) {
		f.Errorf("got %T %+v, want %T %+v", got, got, want, want)
	}
}

// fails compares an error of a raw call as clientv3 does: by code and text.
func (f *fixture) fails(got, want error) {
	f.Helper()
	f.equal(fmt.Sprint(got), fmt.Sprint(want))
	f.equal(rpctypes.Error(got), rpctypes.Error(want))
}

func (f *fixture) until(what string, condition func() bool) {
	f.Helper()
	if !harness.Until(condition) {
		f.Fatal("waited in vain until ", what)
	}
}

// put writes a key under the prefix, and returns the revision.
func (f *fixture) put(key, value string, options ...clientv3.OpOption) int64 {
	return must(f.c.Put(f.ctx, f.prefix+key, value, options...)).Header.Revision
}

// list returns "key=value" of all keys that begin with the prefix and `more`, without the prefix.
func (f *fixture) list(more string, options ...clientv3.OpOption) []string {
	pairs := []string{}
	for _, kv := range must(f.c.Get(f.ctx, f.prefix+more, append(options, clientv3.WithPrefix())...)).Kvs {
		pairs = append(pairs, fmt.Sprintf("%s=%s", kv.Key[len(f.prefix):], kv.Value))
	}
	return pairs
}

func (f *fixture) awaitKeys(more string, count int) {
	f.Helper()
	f.until(fmt.Sprint("there are ", count, " keys"), func() bool {
		r, err := f.c.Get(f.ctx, f.prefix+more, clientv3.WithPrefix(), clientv3.WithCountOnly())
		return err == nil && r.Count == int64(count)
	})
}

// awaitRevision waits until each node's own state has the revision.
func (f *fixture) awaitRevision(revision int64) {
	for _, conn := range conns {
		f.until("a node has caught up", func() bool {
			return harness.Status(conn).GetHeader().GetRevision() >= revision
		})
	}
}

// events receives at least so many events, as "TYPE key=value" without the prefix.
func (f *fixture) events(watch clientv3.WatchChan, count int) (texts []string) {
	f.Helper()
	for len(texts) < count {
		response, open := <-watch
		if !open || response.Err() != nil {
			f.Fatalf("the watch ends after %q: %v", texts, response.Err())
		}
		for _, e := range response.Events {
			texts = append(texts, fmt.Sprintf("%v %s=%s", e.Type, e.Kv.Key[len(f.prefix):], e.Kv.Value))
		}
	}
	return texts
}

// together runs so many goroutines, and waits for them.
func together(count int, work func(i int)) {
	var done sync.WaitGroup
	for i := 0; i < count; i++ {
		done.Add(1)
		go func(i int) { defer done.Done(); work(i) }(i)
	}
	done.Wait()
}
