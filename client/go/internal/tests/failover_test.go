package tests

import (
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"kvd"
	"kvd/recipes"
)

func TestFailOver(t *testing.T) {
	t.Parallel()
	concurrently(t, map[string]func(*testing.T){"planned": testPlannedPromotion, "forced": testForcedPromotion})
}

func testPlannedPromotion(t *testing.T) {
	first, second, both := startSites(t)
	db, idle, querying := open(t, both), open(t, both), open(t, both)
	both.ClusterID = clusterOf(open(t, first.Config()))
	pinned := open(t, both)
	for _, client := range []*kvd.Client{db, idle, querying, pinned} {
		must(client.Put(ctx, "k", []byte("before")))
	}
	lock := must(recipes.Acquire(ctx, db, "lock", patient))
	queue := must(recipes.NewQueue(db, "queue", recipes.QueueOptions{}))
	must(queue.Push(ctx, nil, 0))
	work := must(queue.Take(ctx, patient))
	watcher := must(idle.Watch(ctx, kvd.SingleKey("count"), kvd.WatchOptions{}))
	mirror := must(db.Mirror(ctx, kvd.SingleKey("count")))

	var acknowledged atomic.Int64
	var done atomic.Bool
	increment := func(txn *kvd.Txn) error { txn.Increment("count", 1); return errorOf(txn.Get("k")) }
	together(5, func(i int) {
		for ; i > 0 && !done.Load(); time.Sleep(2 * time.Millisecond) {
			if i == 1 {
				check(db.Transact(ctx, increment))
			} else {
				must(db.Increment(ctx, "count", 1))
			}
			acknowledged.Add(1)
		}
		if i == 0 {
			defer done.Store(true)
			until(t, "writes", func() bool { return acknowledged.Load() > 20 })
			must(second.run("standby", "promote", "--planned"))
			before := acknowledged.Load()
			until(t, "writes at the new primary", func() bool { return acknowledged.Load() > before+20 })
		}
	})

	total := strconv.FormatInt(acknowledged.Load(), 10)
	equal(t, string(must(open(t, second.Config()).Get(ctx, "count"))), total)
	for seen := int64(0); seen < acknowledged.Load(); {
		for _, change := range must(watcher.Next(within(t, long))).Changes {
			seen++
			equal(t, string(change.Value), fmt.Sprint(seen))
		}
	}
	check(mirror.WaitFor(ctx, must(db.Put(ctx, "k", []byte("after"), kvd.If(lock.StillHeld())))))
	equal(t, string(must(mirror.Get("count"))), total)
	check(lock.Release())
	check(work.Done(ctx))
	equal(t, must(must(querying.SQL(ctx, "SELECT value FROM kv('count')")).All()), [][]any{{total}})
	must(querying.Clear(ctx, kvd.Prefix("count")))
	fails(t, errorOf(pinned.Put(ctx, "k", nil)), kvd.ErrFailedPrecondition, "")
}

func testForcedPromotion(t *testing.T) {
	first, second, both := startSites(t)
	db := open(t, both)
	lock := must(recipes.Acquire(ctx, db, "lock", recipes.Options{TTL: 10 * long}))
	mirror := must(db.Mirror(ctx, kvd.SingleKey("k")))

	// In a drill, old and new clients use the original.
	must(second.run("standby", "promote"))
	original, promoted := clusterOf(open(t, first.Config())), open(t, second.Config())
	until(t, "the choice of the original", func() bool { return clusterOf(open(t, both)) == original })
	check(mirror.WaitFor(ctx, must(db.Put(ctx, "k", []byte("lost")))))
	equal(t, must(promoted.Get(ctx, "k")), nil)
	equal(t, lock.Held(), true)

	must(second.run("standby", "promote", "--replace-primary"))
	until(t, "the notice", func() bool { return errorOf(first.run("get", "k")) != nil })
	version, err := db.Put(ctx, "other", nil)
	if errors.Is(err, kvd.ErrOutcomeUnknown) { // a survey in the background has interrupted it
		version, err = db.Put(ctx, "other", nil)
	}
	check(err)
	equal(t, must(promoted.GetEntry(ctx, "other")).Version, version)
	equal(t, lock.Held(), false)
	<-lock.Context().Done()
	fails(t, lock.Release(), kvd.ErrLeaseLost, "")
	check(must(recipes.Acquire(ctx, db, "lock", patient)).Release())
	check(mirror.WaitFor(ctx, version))
	equal(t, must(mirror.Get("k")), nil)
	equal(t, clusterOf(open(t, both)), clusterOf(promoted))
}
