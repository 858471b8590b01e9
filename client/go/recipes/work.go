package recipes

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"kvd"
	"kvd/internal/errs"
)

// Work is a claimed item. The claim is renewed until the item is done, retried or closed.
type Work struct {
	Item
	Attempt int // from 1
	hold
	queue   *Queue
	stored  item
	settled atomic.Bool
	open    *atomic.Int64 // the items that still need the lease
}

func newBatch(queue *Queue, items []item, lease *kvd.Lease, version uint64) (batch []*Work) {
	open := &atomic.Int64{}
	open.Store(int64(len(items)))
	for _, one := range items {
		batch = append(batch, &Work{Item: Item{one.id(), append([]byte{}, one.value...)}, Attempt: int(one.attempts),
			hold: newHold(lease, queue.claims.prefix+one.position, version), queue: queue, stored: one, open: open})
	}
	return batch
}

// Number returns the fencing number. Each later claim of the item has a higher one.
func (w *Work) Number() uint64 { return w.version }

// DoneIn removes the item at the commit of the transaction, which requires StillHeld. The effects of
// the item on the database thus happen exactly once.
func (w *Work) DoneIn(txn *kvd.Txn) {
	w.unguard() // the commit itself deletes the claim
	txn.Require(w.StillHeld())
	w.queue.remove(txn, w.stored)
	txn.OnCommit(func(uint64) { w.leave() })
}

// Done removes the item. It returns kvd.ErrLeaseLost if another worker may have taken it.
func (w *Work) Done(ctx context.Context) error {
	return w.settle(ctx, func(*kvd.Txn) error { return nil })
}

// Retry moves the item to the end of the queue after the delay, or to the dead-letter queue.
func (w *Work) Retry(ctx context.Context, delay time.Duration) error {
	if err := checkDelay(delay); err != nil {
		return err
	}
	return w.settle(ctx, func(txn *kvd.Txn) error { return w.queue.retry(txn, w.stored, delay) })
}

// Close retries the item after the queue's RetryDelay, unless it is done or retried. Defer it.
func (w *Work) Close() error {
	if w.settled.Load() {
		return nil
	}
	return w.Retry(context.Background(), w.queue.options.RetryDelay)
}

// settle gives up the claim even if it fails. The next worker then retries the item.
func (w *Work) settle(ctx context.Context, requeue func(*kvd.Txn) error) error {
	if w.settled.Load() {
		return errs.New(kvd.ErrClosed, "work item %s has already been completed or retried", w.ID)
	}
	defer w.leave()
	err := w.queue.db.Transact(ctx, func(txn *kvd.Txn) error {
		w.DoneIn(txn)
		return requeue(txn)
	})
	if errors.Is(err, kvd.ErrConditionFailed) {
		return errs.New(kvd.ErrLeaseLost, "the claim %q has expired or was deleted: another worker may have taken the item", w.key)
	}
	return err
}

func (w *Work) leave() {
	if w.end(); !w.settled.Swap(true) && w.open.Add(-1) == 0 {
		w.lease.Abandon()
	}
}
