package tests

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"kvd"
	"kvd/recipes"
)

func keysOf(entries []kvd.Entry) (keys []string) {
	for _, entry := range entries {
		keys = append(keys, entry.Key)
	}
	return keys
}

func TestInvalidConfigurationsAreNamed(t *testing.T) {
	one, empty := []string{store.Address}, t.TempDir()
	for text, config := range map[string]kvd.Config{
		"Addresses is empty": {},
		"HOST:PORT":          {Addresses: []string{"http://" + store.Address}},
		"only over TLS":      {Addresses: one, User: "u", Password: "p"},
		"or neither":         {Addresses: one, User: "u"},
		"ca.crt":             {Addresses: one, TLSDir: empty},
		"PasswordFile":       {Addresses: one, TLSDir: empty, User: "u", PasswordFile: empty + "/missing"},
	} {
		fails(t, errorOf(kvd.Connect(config)), kvd.ErrInvalidArgument, text)
	}
	db := connectTo(t, kvd.Config{Addresses: one, Timeout: long, ClusterID: 1})
	for _, err := range []error{errorOf(db.Put(ctx, "k", nil)), errorOf(db.Count(ctx, kvd.AllKeys())), errorOf(db.Health(ctx))} {
		fails(t, err, kvd.ErrFailedPrecondition, "cluster")
	}
}

func TestInvalidArgumentsAreNamed(t *testing.T) {
	db, big := connect(t), make([]byte, kvd.MaxValueBytes+1)
	for text, err := range map[string]error{
		"8388609":             errorOf(db.Put(ctx, "k", big)),
		"the request has":     errorOf(db.Batch(ctx, kvd.Batch{Then: []kvd.Op{kvd.OpPut("a", big[1:]), kvd.OpPut("b", big[1:]), kvd.OpPut("c", big[1:])}})),
		"8388608":             errorOf(must(recipes.NewQueue(db, "q", recipes.QueueOptions{})).Push(ctx, big, 0)),
		"TTL is 60ns":         errorOf(db.Put(ctx, "k", nil, kvd.WithTTL(60))),
		"not apply to Append": errorOf(db.Append(ctx, "k", nil, kvd.WithTTL(long))),
		"zero Condition":      errorOf(db.Delete(ctx, "k", kvd.If(kvd.Condition{}))),
		"either At":           errorOf(db.Get(ctx, "k", kvd.At(1), kvd.MaxStaleness(long))),
		"limit is 0":          errorOf(db.Scan(ctx, kvd.AllKeys(), kvd.Limit(0)).All()),
		"AllKeys":             errorOf(db.DeleteRange(ctx, kvd.Prefix(""))),
		"no bounds":           errorOf(db.Clear(ctx, kvd.Range{})),
		"Txn.Require":         db.Transact(ctx, func(txn *kvd.Txn) error { txn.Put("k", nil, kvd.If(kvd.Absent("k"))); return nil }),
		"key has 0":           db.Transact(ctx, func(txn *kvd.Txn) error { txn.Put("k", nil); txn.Get(""); return nil }),
		"use Transact":        db.View(ctx, kvd.AllKeys(), func(txn *kvd.Txn) error { txn.Put("k", nil); return nil }),
	} {
		fails(t, err, kvd.ErrInvalidArgument, text)
	}
	equal(t, must(db.Count(ctx, kvd.AllKeys())), 0)
}

func TestExtremeKeysAndValues(t *testing.T) {
	db, key := connect(t), string(bytes.Repeat([]byte{0xff, 1}, kvd.MaxKeyBytes/2))
	must(db.Put(ctx, key, make([]byte, kvd.MaxValueBytes)))
	version := must(db.Put(ctx, "\x00", nil))
	equal(t, len(must(db.Get(ctx, key))), kvd.MaxValueBytes)
	equal(t, must(db.GetMany(ctx, []string{"\x00", "missing"})), [][]byte{{}, nil})
	equal(t, must(db.Count(ctx, kvd.Prefix("\xff"))), 1)
	for _, direction := range []kvd.Option{{}, kvd.Reverse()} {
		page := must(db.ScanPage(ctx, kvd.Range{}, 2, "", kvd.KeysOnly(), direction))
		equal(t, must(db.ScanPage(ctx, kvd.Range{}, 2, page.NextToken, direction)).Entries, nil)
	}
	var failed *kvd.ConditionError
	errors.As(errorOf(db.SetTTL(ctx, key, long, kvd.If(kvd.Present(key), kvd.Absent("\x00")))), &failed)
	equal(t, failed, &kvd.ConditionError{Key: "\x00", CurrentVersion: version})
}

func TestABurstBeyondTheWindowIsAppliedOnce(t *testing.T) {
	db, seen := connect(t), make([]atomic.Bool, 3000)
	together(len(seen), func(int) { equal(t, seen[must(db.Increment(ctx, "n", 1))-1].Swap(true), false) })
}

func TestInterruptedWritesReportTheirOutcome(t *testing.T) {
	db, results := connect(t), make([]error, 1000)
	together(20, func(first int) {
		for i := first; i < len(results); i += 20 {
			value := []byte{1}
			_, results[i] = db.Append(within(t, time.Duration(rand.Intn(1<<rand.Intn(26)))), strconv.Itoa(i), value)
			value[0] = 2 // the client must not retain it
		}
	})
	for i, err := range results {
		if value := must(db.Get(ctx, strconv.Itoa(i))); value != nil || err == nil {
			equal(t, value, []byte{1})
			equal(t, err == nil || errors.Is(err, kvd.ErrOutcomeUnknown), true)
		}
	}
}

func TestContendedTransactionsFinish(t *testing.T) {
	db := connect(t)
	together(8, func(worker int) {
		for i := 0; i < 10; i++ {
			check(db.Transact(ctx, func(txn *kvd.Txn) error {
				marks, rows := must(txn.Get("marks")), must(txn.Scan(kvd.Prefix("row/")))
				if equal(t, len(rows), len(marks)); worker > 1 {
					txn.Put("marks", append(marks, 'x'))
					txn.Put(fmt.Sprint("row/", len(rows)), nil)
				}
				return nil
			}))
		}
	})
	equal(t, must(db.Count(ctx, kvd.Prefix("row/"))), 60)
}

func TestBufferedWritesEqualSeparateOnes(t *testing.T) {
	db, one, hour := connect(t), []byte("1"), time.Hour
	writes := func(txn *kvd.Txn, key string) []func() {
		return []func(){func() { txn.Put(key, one, kvd.WithTTL(hour)) }, func() { txn.Delete(key) },
			func() { txn.Append(key, one) }, func() { txn.Increment(key, 2, kvd.WithTTL(2*hour)) },
			func() { txn.SetTTL(key, 4*hour) }, func() { txn.ExtendTTL(key, 8*hour) }, func() { txn.RemoveTTL(key) }}
	}
	run := func(key string, commits ...[]int) string {
		for _, steps := range commits {
			check(db.Transact(ctx, func(txn *kvd.Txn) error {
				for _, step := range steps {
					writes(txn, key)[step]()
				}
				return nil
			}))
		}
		ttl, found, err := db.TTL(ctx, key)
		return fmt.Sprint(key[1:], must(db.Get(ctx, key)), ttl.Round(hour), found, err)
	}
	// The stored key has a TTL, is missing, or has no TTL. All sequences of three writes follow.
	together(3*7*7, func(n int) {
		for last := 0; last < 7; last++ {
			s := []int{n / 49, n / 7 % 7, n % 7, last}
			equal(t, run(fmt.Sprint("a", s), s[:1], s[1:]), run(fmt.Sprint("b", s), s[:1], s[1:2], s[2:3], s[3:]))
		}
	})
}

func TestAWatchSurvivesAShortWaitAndResumes(t *testing.T) {
	db := connect(t)
	watcher := must(db.Watch(ctx, kvd.SingleKey("k"), kvd.WatchOptions{}))
	fails(t, errorOf(watcher.Next(within(t, 10*time.Millisecond))), context.DeadlineExceeded, "")
	must(db.Put(ctx, "k", []byte("old")))
	resume := must(watcher.Next(ctx)).Resume
	go watcher.Close()
	fails(t, errorOf(watcher.Next(ctx)), kvd.ErrClosed, "watch")
	must(db.Put(ctx, "k", []byte("new")))
	must(db.Delete(ctx, "k"))
	watcher = must(db.Watch(ctx, kvd.SingleKey("k"), kvd.WatchOptions{Resume: resume, Previous: true, OnlyDeletes: true}))
	change := must(watcher.Next(ctx)).Changes[0]
	equal(t, []any{change.Deleted, change.Value, string(change.Previous)}, []any{true, []byte(nil), "new"})
}

func TestManyWatchesEndWithTheirContext(t *testing.T) {
	db, watchers := connect(t), make([]*kvd.Watcher, 1100) // more than one connection carries
	scope, cancel := context.WithCancel(ctx)
	together(len(watchers), func(i int) { watchers[i] = must(db.Watch(scope, kvd.Prefix("k"), kvd.WatchOptions{})) })
	version := must(db.Put(ctx, "k", nil))
	together(len(watchers), func(i int) { equal(t, must(watchers[i].Next(ctx)).Changes[0].Version, version) })
	cancel()
	fails(t, errorOf(watchers[0].Next(ctx)), context.Canceled, "")
	awaitNoGoroutine(t, "session.startCall")
}

func TestCloseEndsEverything(t *testing.T) {
	observer, db := connect(t), must(kvd.Connect(store.Config()))
	lock, mirror := must(recipes.Acquire(ctx, db, "lock", patient)), must(db.Mirror(ctx, kvd.AllKeys()))
	must(db.Watch(ctx, kvd.AllKeys(), kvd.WatchOptions{})) // never read
	watcher, queue := must(db.Watch(ctx, kvd.Prefix("idle"), kvd.WatchOptions{})), must(recipes.NewQueue(db, "q", recipes.QueueOptions{}))
	results := make(chan error)
	go func() { results <- errorOf(watcher.Next(ctx)) }()
	go func() { results <- errorOf(queue.Take(ctx, patient)) }()
	until(t, "the worker's request", func() bool { return hasGoroutine("recipes.execute") })
	if db.Close() == nil {
		equal(t, must(recipes.CurrentLeader(ctx, observer, "lock")), recipes.Leader{})
	}
	for _, err := range []error{<-results, errorOf(mirror.Get("k")), errorOf(db.Put(ctx, "k", nil)),
		errorOf(db.Count(ctx, kvd.AllKeys())), errorOf(db.Status(ctx)), <-results} {
		fails(t, err, kvd.ErrClosed, "")
	}
	equal(t, lock.Held(), false)
}
