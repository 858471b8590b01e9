package recipes

import (
	"context"
	"errors"
	"time"

	"kvd"
	"kvd/internal/errs"
)

const batchMax = 256

// QueueOptions configure the retries of a queue.
type QueueOptions struct {
	MaxAttempts int // the default is 5; a negative number means no limit
	RetryDelay  time.Duration
	DeadLetter  string // the queue of items without further attempts; the default is NAME/dead
}

// A Queue delivers items at least once, the oldest first. It is safe for concurrent use.
type Queue struct {
	queueKeys
	options QueueOptions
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
	}
	if o.DeadLetter == "" {
		o.DeadLetter = name + "/dead"
	}
	return &Queue{newQueueKeys(db, name), o}, nil
}

func checkDelay(delay time.Duration) error {
	const delayMax = 10 * 365 * 24 * time.Hour
	if delay < 0 || delay > delayMax {
		return errs.New(kvd.ErrLimitExceeded, "the delay is %v, it must be from 0 to %v", delay, delayMax)
	}
	return nil
}

// checkItem leaves space for the attempts that precede the value of a delayed item.
func checkItem(value []byte) error {
	if limit := kvd.MaxValueBytes - digits - 1; len(value) > limit {
		return errs.New(kvd.ErrLimitExceeded, "the work item has %d bytes, the limit is %d", len(value), limit)
	}
	return nil
}

// Push adds an item that is ready after the delay, and returns its ID.
func (q *Queue) Push(ctx context.Context, value []byte, delay time.Duration) (id string, err error) {
	if err := checkItem(value); err != nil {
		return "", err
	} else if delay == 0 {
		if id, err = q.pushWithoutConflict(ctx, value); !errors.Is(err, kvd.ErrConditionFailed) {
			return id, err
		}
	}
	err = q.db.Transact(ctx, func(txn *kvd.Txn) (err error) {
		id, err = q.PushIn(txn, value, delay)
		return err
	})
	return id, err
}

func (q *Queue) pushWithoutConflict(ctx context.Context, value []byte) (string, error) {
	number, err := q.incrementCounter(ctx)
	if err == nil {
		err = checkNumber(number)
	}
	if err != nil {
		return "", definite(ctx, err, "numbering a work item")
	}
	key := q.items.key(number)
	if _, err = q.db.Put(ctx, key, value, kvd.If(kvd.Absent(key))); errors.Is(err, kvd.ErrPermissionDenied) {
		_, err = q.db.Put(ctx, key, value) // a producer need not have the permission to read items
	}
	return itemID(q.position(key), value), err
}

// PushIn is Push at the commit of the transaction.
func (q *Queue) PushIn(txn *kvd.Txn, value []byte, delay time.Duration) (id string, err error) {
	if err := checkItem(value); err != nil {
		return "", err
	}
	position, err := q.add(txn, value, 0, delay)
	if err != nil {
		return "", err
	}
	return itemID(position, value), nil
}

// Take waits for the oldest item and claims it. ctx applies only to the wait.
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
	c := consumer{queue: q, count: count, options: o, until: waitUntil(o.MaxWait),
		line: line{db: q.db, waiters: q.waiters}}
	return c.take(ctx)
}

// Cancel removes a ready or delayed item. It returns false if the item is taken or no longer queued.
func (q *Queue) Cancel(ctx context.Context, id string) (removed bool, err error) {
	err = q.db.Transact(ctx, func(txn *kvd.Txn) (err error) {
		removed, err = q.cancel(txn, id)
		return err
	})
	return removed && err == nil, err
}

func (q *Queue) view(ctx context.Context, read func(*kvd.Txn) error) error {
	return q.db.View(ctx, kvd.Range{Start: q.claims.prefix, End: q.delayed.keys().End}, read)
}

// QueueLength counts the items of a queue.
type QueueLength struct{ Ready, Taken, Delayed int }

// Length scans the keys of the items at one timestamp.
func (q *Queue) Length(ctx context.Context) (length QueueLength, err error) {
	count := func(ready bool, other *int) {
		if ready {
			other = &length.Ready
		}
		*other++
	}
	err = q.view(ctx, func(txn *kvd.Txn) error {
		all, now := selection{at: txn.Timestamp()}, time.Now().UnixMicro()
		taken, _, err := q.readClaims(ctx, all.at)
		if err == nil {
			_, err = q.items.each(ctx, q.db, all, func(e kvd.Entry) { count(!taken[numberOf(e)], &length.Taken) })
		}
		if err == nil {
			_, err = q.delayed.each(ctx, q.db, all, func(e kvd.Entry) { count(numberOf(e) <= now, &length.Delayed) })
		}
		return err
	})
	return length, err
}

// An Item is a value in a queue.
type Item struct {
	ID    string // as returned by Push, and the same in every attempt
	Value []byte
}

// Peek returns up to count of the first ready items, at most 256, without taking them.
func (q *Queue) Peek(ctx context.Context, count int) ([]Item, error) {
	if err := checkCount("count", count, batchMax); err != nil {
		return nil, err
	}
	var items []Item
	err := q.view(ctx, func(txn *kvd.Txn) error {
		at := txn.Timestamp()
		ready, _, err := q.readFree(ctx, count, at)
		if err == nil && len(ready) < count {
			_, err = q.delayed.between(0, time.Now().UnixMicro()).each(ctx, q.db,
				selection{limit: count - len(ready), at: at}, func(e kvd.Entry) { ready = append(ready, e) })
		}
		if err != nil {
			return err
		}
		found, err := q.load(snapshotReader{ctx, q.db, at}, q.positionsOf(ready)...)
		for _, one := range found {
			items = append(items, Item{one.id(), one.value})
		}
		return err
	})
	return items, err
}

// A snapshotReader reads values that may exceed the size of one response.
type snapshotReader struct {
	ctx context.Context
	db  *kvd.Client
	at  uint64
}

func (r snapshotReader) GetMany(keys []string) ([][]byte, error) {
	values, err := r.db.GetMany(r.ctx, keys, kvd.At(r.at))
	if len(keys) < 2 || !errors.Is(err, kvd.ErrInvalidArgument) {
		return values, err
	}
	if values, err = r.GetMany(keys[:len(keys)/2]); err != nil {
		return nil, err
	}
	rest, err := r.GetMany(keys[len(keys)/2:])
	return append(values, rest...), err
}

func (q *Queue) exhaustedBy(attempts int64) bool {
	return q.options.MaxAttempts > 0 && attempts >= int64(q.options.MaxAttempts)
}

// retry moves an item to the end of the queue, or to the dead-letter queue.
func (q *Queue) retry(txn *kvd.Txn, one item, delay time.Duration) error {
	if !q.exhaustedBy(one.attempts) {
		return q.move(txn, one, delay)
	}
	q.remove(txn, one)
	dead := newQueueKeys(q.db, q.options.DeadLetter)
	_, err := dead.add(txn, one.value, 0, 0)
	return err
}
