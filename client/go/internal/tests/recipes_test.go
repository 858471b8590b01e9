package tests

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"kvd"
	"kvd/recipes"
)

func TestALockExcludesAndFences(t *testing.T) {
	db := connect(t)
	var holders, last atomic.Int64
	together(8, func(int) {
		check(recipes.Barrier(ctx, db, "start", 8, patient))
		lock := must(recipes.Acquire(ctx, db, "lock", patient))
		equal(t, holders.Add(1), 1)
		must(db.Increment(ctx, "n", 1, kvd.If(lock.StillHeld())))
		equal(t, last.Swap(lock.Number()) < lock.Number(), true)
		holders.Add(-1)
		check(lock.Release())
	})
}

func TestACancelledWaitLeavesTheLineAndADeletedLockIsLost(t *testing.T) {
	db, line := connect(t), kvd.Prefix("lock/")
	lock, result := must(recipes.Acquire(ctx, db, "lock", patient)), make(chan error)
	waiting, cancel := context.WithCancel(ctx)
	go func() { result <- errorOf(recipes.Acquire(waiting, db, "lock", recipes.Options{TTL: 60 * long})) }()
	until(t, "the second place", func() bool { return must(db.Count(ctx, line)) == 2 })
	cancel()
	fails(t, <-result, context.Canceled, "")
	until(t, "its removal", func() bool { return must(db.Count(ctx, line)) == 1 })
	must(db.DeleteRange(ctx, line))
	until(t, "the loss", func() bool { return lock.Context().Err() != nil })
	fails(t, lock.Release(), kvd.ErrLeaseLost, `"lock"`)
}

func TestALeaseKeepsItsKeys(t *testing.T) {
	db := connect(t)
	lease := must(db.Grant(ctx, kvd.LeaseOptions{TTL: long}))
	must(db.Put(ctx, "k", nil, kvd.WithLease(lease.ID())))
	fails(t, db.Transact(ctx, func(txn *kvd.Txn) error { txn.Append("k", nil); txn.SetTTL("k", long); return nil }),
		kvd.ErrInvalidArgument, "lease")
	equal(t, must(db.LeaseInfo(ctx, lease.ID())).Keys, []string{"k"})
	equal(t, len(must(db.Leases(ctx))) > 0, true)
	adopted := must(db.Grant(ctx, kvd.LeaseOptions{TTL: long, ID: lease.ID()}))
	check(db.Revoke(lease.Context(), lease.ID()))
	equal(t, lease.Alive() || adopted.Alive(), false)
	equal(t, must(db.LeaseInfo(ctx, lease.ID())), nil)
}

func TestWorkersCompleteEachItemOnce(t *testing.T) {
	const items = 40
	db, finished := connect(t), make(chan bool)
	queue := must(recipes.NewQueue(db, "q", recipes.QueueOptions{}))
	working, cancel := context.WithCancel(ctx)
	go func() {
		together(8, func(worker int) {
			for working.Err() == nil {
				batch, err := queue.TakeBatch(working, 1+worker%3, patient)
				equal(t, err == nil || errors.Is(err, context.Canceled), true)
				for _, work := range batch {
					if work.Attempt > 1 || work.Value[0]%4 != 0 {
						check(db.Transact(work.Context(), func(txn *kvd.Txn) error {
							work.DoneIn(txn)
							txn.Increment("done/"+work.ID, 1)
							return nil
						}))
					}
					check(work.Close())
				}
			}
		})
		close(finished)
	}()
	ids := make([]string, items)
	together(items, func(i int) { ids[i] = "done/" + must(queue.Push(ctx, []byte{byte(i)}, 0)) })
	until(t, "an empty queue", func() bool { return must(queue.Length(ctx)) == recipes.QueueLength{} })
	cancel()
	<-finished
	for _, count := range must(db.GetMany(ctx, ids)) {
		equal(t, string(count), "1")
	}
}

func TestALostClaimLeavesTheRestOfItsBatch(t *testing.T) {
	db := connect(t)
	queue := must(recipes.NewQueue(db, "batch", recipes.QueueOptions{}))
	must(db.Put(ctx, "batch#", []byte("0")))
	must(queue.Push(ctx, nil, 0))
	must(queue.Push(ctx, nil, 0))
	batch := must(queue.TakeBatch(within(t, long), 2, recipes.Options{TTL: long}))
	must(db.Delete(ctx, fmt.Sprintf("batch!%016d", 1)))
	until(t, "the loss", func() bool { return !batch[0].Held() })
	fails(t, batch[0].Done(ctx), kvd.ErrLeaseLost, "another worker")
	check(batch[1].Done(batch[1].Context()))
	fails(t, batch[1].Done(ctx), kvd.ErrClosed, "already")
}

func TestHoldsShareALeaseUntilItEnds(t *testing.T) {
	db := connect(t)
	queue := must(recipes.NewQueue(db, "pooled", recipes.QueueOptions{}))
	other := must(kvd.Connect(store.Config()))
	defer other.Close()
	revokeAll := func() {
		for _, lease := range must(db.Leases(ctx)) {
			check(other.Revoke(ctx, lease.ID))
		}
	}
	first := must(recipes.Acquire(ctx, db, "lock", patient))
	check(first.Release())
	second := must(recipes.Acquire(ctx, db, "lock", patient))
	equal(t, []bool{first.Held(), first.Context().Err() == nil, second.Held()}, []bool{false, false, true})
	fails(t, errorOf(recipes.Acquire(ctx, db, "lock", recipes.Options{MaxWait: time.Millisecond})), kvd.ErrWaitTimeout, "")
	equal(t, must(db.Count(ctx, kvd.Prefix("lock/"))), 1)
	check(second.Release())
	revokeAll()
	check(must(recipes.Acquire(ctx, db, "lock", patient)).Release())
	revokeAll()
	must(queue.Push(ctx, nil, 0))
	check(must(queue.Take(ctx, patient)).Done(ctx))
	until(t, "the end of the idle lease", func() bool { return len(must(db.Leases(ctx))) == 0 })
}

func TestAnItemSurvivesAnUnsentDoneAndAReturn(t *testing.T) {
	db := connect(t)
	queue := must(recipes.NewQueue(db, "returned", recipes.QueueOptions{MaxAttempts: 1}))
	id := must(queue.Push(ctx, nil, 0))
	check(must(queue.Take(ctx, patient)).Return(ctx))
	work := must(queue.Take(ctx, patient))
	equal(t, []any{work.Item, work.Attempt}, []any{recipes.Item{ID: id, Value: []byte{}}, 1})
	fails(t, work.Done(within(t, 0)), kvd.ErrTimeout, "not sent")
	equal(t, work.Held(), true)
	check(work.Done(ctx))
	equal(t, must(queue.Length(ctx)), recipes.QueueLength{})
}

func TestAnInterruptedTakeUsesNoAttempt(t *testing.T) {
	db := connect(t)
	queue := must(recipes.NewQueue(db, "interrupted", recipes.QueueOptions{}))
	for i := 0; i < 20; i++ {
		var work *recipes.Work
		together(2, func(role int) {
			if role == 0 {
				must(queue.Push(ctx, nil, 0))
			} else {
				work, _ = queue.Take(within(t, time.Duration(i)*200*time.Microsecond), patient)
			}
		})
		if work == nil {
			work = must(queue.Take(ctx, patient))
		}
		equal(t, work.Attempt, 1)
		check(work.Done(ctx))
	}
}

func TestDoneInFailsForAReplacedItem(t *testing.T) {
	db := connect(t)
	queue := must(recipes.NewQueue(db, "replaced", recipes.QueueOptions{}))
	check(db.Transact(ctx, func(txn *kvd.Txn) error { return errorOf(queue.PushIn(txn, []byte("old"), 0)) }))
	work := must(queue.Take(ctx, patient))
	must(db.Put(ctx, "replaced/"+work.ID[:16], []byte("new")))
	fails(t, db.Transact(ctx, func(txn *kvd.Txn) error { work.DoneIn(txn); return nil }), kvd.ErrConditionFailed, "replaced/")
	fails(t, work.Close(), kvd.ErrLeaseLost, "")
	equal(t, string(must(queue.Take(ctx, patient)).Value), "new")
}
