package recipes

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"kvd"
	"kvd/internal/errs"
	pb "kvd/kvdpb"
)

// Work is a claimed item. The claim is renewed until the item is done, retried, returned or closed.
// If one of these calls is interrupted without kvd.ErrOutcomeUnknown, the item is still claimed, and
// the call can be repeated. After other errors, the next worker retries the item.
type Work struct {
	Item
	Attempt int // from 1
	hold
	batch   *batch
	message *pb.QueueItem
	settled atomic.Bool
}

// A batch has the state that the items of one Take share.
type batch struct {
	queue      *Queue
	open       atomic.Int64 // the items that still need the lease
	claimsLeft atomic.Bool  // an item was not finished, so its claim must end with the lease
}

func newBatch(queue *Queue, response *pb.TakeResponse, lease *kvd.Lease) []*Work {
	shared, works := &batch{queue: queue}, make([]*Work, len(response.Items))
	shared.open.Store(int64(len(works)))
	for i, message := range response.Items {
		works[i] = &Work{Item: itemOf(message), Attempt: int(message.Attempt), batch: shared, message: message}
		works[i].begin(lease, message.ClaimKey, response.Version)
	}
	return works
}

// Number returns the fencing number. Each later claim of the item has a higher one.
func (w *Work) Number() uint64 { return w.version }

// DoneIn removes the item at the commit of the transaction, which requires StillHeld and that the
// item was not deleted, moved or replaced. Its effects on the database thus happen exactly once.
func (w *Work) DoneIn(txn *kvd.Txn) {
	w.setGuarded(false) // the commit itself deletes the claim
	for _, condition := range w.message.DoneConditions {
		txn.Require(conditionOf(condition))
	}
	for _, key := range w.message.DoneKeys {
		txn.Delete(string(key))
	}
	txn.OnCommit(func(uint64) { w.leave(true) })
}

// Done removes the item. It returns kvd.ErrLeaseLost if another worker may have taken it.
func (w *Work) Done(ctx context.Context) error { return w.finish(ctx, pb.FinishRequest_DONE, nil) }

// Retry moves the item to the end of the queue after the delay, or to the dead-letter queue.
func (w *Work) Retry(ctx context.Context, delay time.Duration) error {
	if err := checkDelay(delay); err != nil {
		return err
	}
	return w.finish(ctx, pb.FinishRequest_RETRY, w.batch.queue.retryOptions(delay))
}

// Return makes the item ready again at its position, and does not count this attempt. It suits a
// worker that shuts down before it has begun the item.
func (w *Work) Return(ctx context.Context) error { return w.finish(ctx, pb.FinishRequest_RETURN, nil) }

// Close retries the item after the queue's RetryDelay, unless it is done, retried or returned. It
// gives up the claim even if it fails. Defer it.
func (w *Work) Close() error {
	if w.settled.Load() {
		return nil
	}
	defer w.leave(false)
	return w.Retry(context.Background(), w.batch.queue.options.RetryDelay)
}

func (w *Work) finish(ctx context.Context, action pb.FinishRequest_Action, retry *pb.RetryOptions) error {
	if w.settled.Load() {
		return errs.New(kvd.ErrClosed, "work item %s has already been completed or retried", w.ID)
	}
	w.setGuarded(false) // the request deletes the claim, which must not cancel the item's context
	q := w.batch.queue
	response, err := execute[*pb.FinishResponse](ctx, q.db, q.name,
		&pb.FinishRequest{Name: q.nameBytes, Receipt: w.message.Receipt, Action: action, Retry: retry})
	if err != nil && wasInterrupted(err) && w.Held() {
		w.setGuarded(true)
		return err
	}
	if w.leave(response.GetFinished()); err == nil && !response.Finished {
		return errs.New(kvd.ErrLeaseLost, "the claim %q has expired, or it or its item was deleted or replaced: "+
			"another worker may have taken the item", w.key)
	}
	return err
}

// wasInterrupted reports whether a cancellation or timeout has ended a write that was not applied.
func wasInterrupted(err error) bool {
	return !errors.Is(err, kvd.ErrOutcomeUnknown) &&
		(errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded))
}

// leave ends the hold. Only its first call has an effect.
func (w *Work) leave(finished bool) {
	if w.settled.Swap(true) {
		return
	}
	if w.end(); !finished {
		w.batch.claimsLeft.Store(true)
	}
	if w.batch.open.Add(-1) > 0 {
		return
	} else if w.batch.claimsLeft.Load() {
		w.lease.Abandon()
	} else {
		returnLease(w.lease)
	}
}
