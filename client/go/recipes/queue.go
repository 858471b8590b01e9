package recipes

import (
	"context"
	"errors"
	"time"

	"kvd"
	"kvd/internal/errs"
	pb "kvd/kvdpb"
)

const batchMax = 256

// lateLeasesMax limits the leases of a take after its wait, in case each expires before a response.
const lateLeasesMax = 3

// QueueOptions configure the retries of a queue.
type QueueOptions struct {
	MaxAttempts int // the default is 5; a negative number means no limit
	RetryDelay  time.Duration
	DeadLetter  string // the queue of items without further attempts; the default is NAME/dead
}

// A Queue delivers items at least once, the oldest first. It is safe for concurrent use.
type Queue struct {
	db        *kvd.Client
	name      string
	nameBytes []byte
	options   QueueOptions
}

// NewQueue returns a queue without contacting a store.
func NewQueue(db *kvd.Client, name string, o QueueOptions) (*Queue, error) {
	if err := checkName(name); err != nil {
		return nil, err
	} else if err := checkDelay(o.RetryDelay); err != nil {
		return nil, err
	}
	if o.MaxAttempts == 0 {
		o.MaxAttempts = 5
	} else if o.MaxAttempts < 0 {
		o.MaxAttempts = 0
	}
	return &Queue{db, name, []byte(name), o}, nil
}

func checkDelay(delay time.Duration) error {
	const delayMax = 10 * 365 * 24 * time.Hour
	if delay < 0 || delay > delayMax {
		return errs.New(kvd.ErrLimitExceeded, "the delay is %v, it must be from 0 to %v", delay, delayMax)
	}
	return nil
}

func (q *Queue) retryOptions(delay time.Duration) *pb.RetryOptions {
	return &pb.RetryOptions{MaxAttempts: uint64(q.options.MaxAttempts), DelayMs: millis(delay),
		DeadLetter: []byte(q.options.DeadLetter)}
}

// Push adds an item that is ready after the delay, and returns its ID.
func (q *Queue) Push(ctx context.Context, value []byte, delay time.Duration) (id string, err error) {
	response, err := q.push(ctx, value, delay, nil)
	return response.GetId(), err
}

// PushIn is Push at the commit of the transaction. Pushes do not conflict with each other.
func (q *Queue) PushIn(txn *kvd.Txn, value []byte, delay time.Duration) (id string, err error) {
	var response *pb.PushResponse
	err = followPlan(txn, func(plan *pb.TransactionPlan) (_ *pb.TransactionPlan, err error) {
		response, err = q.push(txn.Context(), value, delay, plan)
		return response.GetPlan(), err
	})
	if err != nil {
		return "", err
	}
	return response.Id, nil
}

func (q *Queue) push(ctx context.Context, value []byte, delay time.Duration, plan *pb.TransactionPlan) (*pb.PushResponse, error) {
	if err := checkDelay(delay); err != nil {
		return nil, err
	}
	return execute[*pb.PushResponse](ctx, q.db, q.name,
		&pb.PushRequest{Name: q.nameBytes, Value: value, DelayMs: millis(delay), Plan: plan})
}

// Take waits for the oldest item and claims it. ctx applies only to the wait. If an item is claimed
// just as ctx ends, Take still returns it; to find out takes up to 2 seconds during an outage.
func (q *Queue) Take(ctx context.Context, o Options) (*Work, error) {
	batch, err := q.TakeBatch(ctx, 1, o)
	if err != nil {
		return nil, err
	}
	return batch[0], nil
}

// TakeBatch is Take for 1 to count items, at most 256. It waits only for the first. Each item is
// done or retried separately, but they share a lease.
func (q *Queue) TakeBatch(ctx context.Context, count int, o Options) ([]*Work, error) {
	if err := checkCount("count", count, batchMax); err != nil {
		return nil, err
	}
	request := &pb.TakeRequest{Name: q.nameBytes, Count: uint32(count), Owner: []byte(o.Owner),
		Retry: q.retryOptions(q.options.RetryDelay)}
	for until, lateLeases := waitUntil(o.MaxWait), 0; ; {
		if reached(until) {
			lateLeases++
		}
		lease, _, err := borrowLease(q.db, ctx, o.TTL)
		if err != nil {
			return nil, err
		}
		request.LeaseId, request.Wait = lease.ID(), nextWait(ctx, until)
		response, err := execute[*pb.TakeResponse](ctx, q.db, q.name, request)
		switch {
		case len(response.GetItems()) > 0:
			return newBatch(q, response, lease), nil
		case errs.Ended(ctx) && (err == nil || errors.Is(err, kvd.ErrOutcomeUnknown)):
			lease.Abandon()
			return nil, errs.Interrupted(ctx, "waiting for work in queue "+q.name)
		case err != nil:
			lease.Abandon()
			err = errs.Definite(err, "no work item was taken from queue %q", q.name)
			// A worker outlives its lease, and a retry that the store has ended without a result.
			if ended := errors.Is(err, kvd.ErrNotFound) || errors.Is(err, kvd.ErrAborted); !ended || lateLeases >= lateLeasesMax {
				return nil, err
			}
		default:
			returnLease(lease)
			if request.Ticket = response.Ticket; isLast(request.Wait, until) {
				return nil, errs.New(kvd.ErrWaitTimeout, "queue %q has no unclaimed work", q.name)
			}
		}
	}
}

// Cancel removes a ready or delayed item. It returns false if the item is taken or no longer queued.
func (q *Queue) Cancel(ctx context.Context, id string) (removed bool, err error) {
	response, err := execute[*pb.CancelItemResponse](ctx, q.db, q.name, &pb.CancelItemRequest{Name: q.nameBytes, Id: id})
	return response.GetRemoved(), err
}

// QueueLength counts the items of a queue.
type QueueLength struct{ Ready, Taken, Delayed int }

// Length counts the items at one timestamp.
func (q *Queue) Length(ctx context.Context) (length QueueLength, err error) {
	last, _, err := q.read(ctx, 0)
	return QueueLength{int(last.GetReady()), int(last.GetTaken()), int(last.GetDelayed())}, err
}

// An Item is a value in a queue.
type Item struct {
	ID    string // as returned by Push, and the same in every attempt
	Value []byte
}

func itemOf(message *pb.QueueItem) Item {
	if message.Value == nil {
		return Item{message.Id, []byte{}}
	}
	return Item{message.Id, message.Value}
}

// Peek returns up to count of the first ready items, at most 256, without taking them.
func (q *Queue) Peek(ctx context.Context, count int) ([]Item, error) {
	if err := checkCount("count", count, batchMax); err != nil {
		return nil, err
	}
	_, items, err := q.read(ctx, count)
	return items, err
}

// read returns the last page of GetQueue, and the items of all pages.
func (q *Queue) read(ctx context.Context, peek int) (_ *pb.GetQueueResponse, items []Item, _ error) {
	for request := (&pb.GetQueueRequest{Name: q.nameBytes, Peek: uint32(peek)}); ; {
		response, err := execute[*pb.GetQueueResponse](ctx, q.db, q.name, request)
		if err != nil {
			return nil, nil, err
		}
		for _, message := range response.Items {
			items = append(items, itemOf(message))
		}
		if request.PageToken = response.NextPageToken; request.PageToken == "" {
			return response, items, nil
		}
	}
}
