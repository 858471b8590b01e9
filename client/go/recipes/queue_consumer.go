package recipes

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kvd"
	"kvd/internal/errs"
	"kvd/internal/session"
)

const (
	lookahead   = 8
	claimGrace  = 2 * time.Second
	idleWaitMax = 30 * time.Second
	postponed   = time.Minute
)

// A consumer is one call that takes items. docs/internals/queues.md describes its steps.
type consumer struct {
	queue   *Queue
	count   int
	options Options
	until   time.Time
	line    line
	lease   *kvd.Lease
	claimed []*Work
}

func (c *consumer) take(ctx context.Context) ([]*Work, error) {
	for first := true; c.claimed == nil; first = false {
		err := c.round(ctx, first)
		if err != nil && c.lease != nil {
			endLease(c.lease, err)
			c.lease = nil
		}
		if err != nil && !errors.Is(err, kvd.ErrNotFound) { // otherwise the lease has expired
			return nil, definite(ctx, err, "no work item was taken")
		}
	}
	return c.claimed, nil
}

func (c *consumer) round(ctx context.Context, first bool) error {
	began := time.Now()
	entered, err := c.updateLine(ctx, first)
	wakeAt := c.until
	// Workers that arrive together would all move the same items.
	if err == nil && (!entered || session.Random()%uint64(len(c.line.ahead)+1) == 0) {
		wakeAt, err = c.promoteDue(ctx)
	}
	if err != nil {
		return err
	}
	ahead, at := c.line.wantedAhead(), uint64(0)
	if ahead > 0 {
		at = c.line.timestamp
	}
	free, at, err := c.queue.readFree(ctx, ahead+c.count, at)
	if err == nil {
		err = c.line.evictStalled(ctx, free, time.Since(began))
	}
	switch ahead = c.line.wantedAhead(); {
	case err != nil:
		return err
	case len(free) > ahead+c.count:
		return c.claim(ctx, c.queue.positionsOf(free[ahead:ahead+c.count]))
	case len(free) > ahead:
		return c.claim(ctx, c.queue.positionsOf(free[ahead:]))
	case reached(c.until) && ahead == 0:
		return errs.New(kvd.ErrWaitTimeout, "queue %q has no unclaimed work", c.queue.name)
	case reached(c.until):
		c.line.ignore()
	case !c.line.mayEnter():
		if c.wait(ctx, at, wakeAt); errs.Ended(ctx) {
			return errs.Interrupted(ctx, "waiting for work in queue "+c.queue.name)
		}
	}
	return nil
}

func (c *consumer) updateLine(ctx context.Context, first bool) (entered bool, err error) {
	if first || c.line.key != "" {
		err = c.line.read(ctx)
	}
	if err != nil || !c.line.mayEnter() || first && len(c.line.ahead) == 0 {
		return false, err
	}
	if err := c.ensureLease(ctx); err != nil {
		return false, err
	}
	return true, c.line.enter(ctx, c.lease, c.count)
}

func (c *consumer) ensureLease(ctx context.Context) (err error) {
	if c.lease != nil {
		if c.lease.Alive() {
			return nil
		}
		c.lease.Abandon()
	}
	c.lease, err = c.queue.db.Grant(ctx, kvd.LeaseOptions{TTL: c.options.TTL})
	return err
}

func (c *consumer) wait(ctx context.Context, after uint64, wakeAt time.Time) {
	if c.line.key != "" {
		after = c.line.timestamp
	}
	if q, ahead := c.queue, c.line.ahead; len(ahead) > 0 {
		// Reading again only detects stalled waiters, and those further ahead do that first.
		until := earlier(c.until, time.Now().Add(readAgainAfter*time.Duration(len(ahead))))
		until = earlier(until, time.Now().Add(idleWaitMax))
		watched := numberOf(c.line.watched())
		awaitChange(ctx, q.db, after, until, q.waiters.between(watched, watched))
	} else {
		awaitChange(ctx, q.db, after, nextRead(wakeAt), q.claims, q.items, q.delayed)
	}
}

// promoteDue returns the time at which the next delayed item is due or the wait ends.
func (c *consumer) promoteDue(ctx context.Context) (time.Time, error) {
	q, wakeAt, moved := c.queue, c.until, 0
	delayed, _, err := q.delayed.read(ctx, q.db, selection{limit: lookahead + c.line.wantedAhead() + c.count})
	for ; err == nil && moved < len(delayed); moved++ {
		if due := time.UnixMicro(numberOf(delayed[moved])); !reached(due) {
			wakeAt = earlier(wakeAt, due)
			break
		}
		err = q.update(ctx, q.position(delayed[moved].Key),
			func(txn *kvd.Txn, one item) error { return q.move(txn, one, 0) })
	}
	if err == nil && moved > 0 && len(c.line.ahead) > 0 {
		err = c.line.read(ctx)
	}
	return wakeAt, err
}

func (c *consumer) claim(ctx context.Context, positions []string) error {
	if err := c.ensureLease(ctx); err != nil {
		return err
	}
	// An interrupted commit could use up an attempt of an item that no worker has received.
	shielded, cancel := withGrace(ctx, claimGrace)
	defer cancel()
	var abandoned []item
	q := c.queue
	err := q.db.Transact(shielded, func(txn *kvd.Txn) (err error) {
		abandoned, err = c.claimIn(txn, positions)
		return err
	})
	if err != nil && errs.Ended(ctx) {
		return errs.Interrupted(ctx, "claiming a work item")
	} else if len(positions) > 1 && isAny(err, kvd.ErrInvalidArgument, kvd.ErrQuotaExceeded) {
		return c.claim(ctx, positions[:len(positions)/2])
	}
	for i := 0; err == nil && i < len(abandoned); i++ {
		err = c.retryAbandoned(ctx, abandoned[i])
	}
	return err
}

func (c *consumer) retryAbandoned(ctx context.Context, abandoned item) error {
	q := c.queue
	requeue := func(move func(*kvd.Txn, item, time.Duration) error, delay time.Duration) error {
		return q.update(ctx, abandoned.position, func(txn *kvd.Txn, one item) error {
			if !one.abandoned {
				return nil
			}
			return move(txn, one, delay)
		})
	}
	refusal := requeue(q.retry, q.options.RetryDelay)
	if !q.exhaustedBy(abandoned.attempts) || !isAny(refusal, kvd.ErrPermissionDenied, kvd.ErrQuotaExceeded) {
		return refusal
	}
	// At the head of the queue, the item would block all others.
	if err := requeue(q.move, postponed); err != nil {
		return err
	}
	return fmt.Errorf("the dead-letter queue %q has refused an item, which is retried in %.0f s: %w",
		q.options.DeadLetter, postponed.Seconds(), refusal)
}

// firstBatch takes a last retry alone: another item's crash must not make it a dead letter.
func (c *consumer) firstBatch(items []item) []item {
	for count, one := range items {
		if one.attempts > 1 && c.queue.exhaustedBy(one.attempts) {
			if count == 0 {
				count = 1
			}
			return items[:count]
		}
	}
	return items
}

// claimIn claims the free items, unless some are abandoned.
func (c *consumer) claimIn(txn *kvd.Txn, positions []string) (abandoned []item, _ error) {
	var free []item
	items, err := c.queue.load(txn, positions...)
	for _, one := range items {
		if one.abandoned {
			abandoned = append(abandoned, one)
		} else if !one.claimed {
			one.attempts++
			free = append(free, one)
		}
	}
	if len(abandoned) > 0 || len(free) == 0 {
		return abandoned, err
	}
	free = c.firstBatch(free)
	for _, one := range free {
		txn.Put(c.queue.attempts+one.position, append(decimal(one.attempts), takenMark...))
		txn.Put(c.queue.claims.prefix+one.position, []byte(c.options.Owner), kvd.WithLease(c.lease.ID()))
	}
	if c.line.key != "" {
		txn.Delete(c.line.key)
	}
	txn.OnCommit(func(version uint64) { c.claimed = newBatch(c.queue, free, c.lease, version) })
	return nil, nil
}

// withGrace returns a context that ends some time after its parent.
func withGrace(parent context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.Background(), context.CancelFunc(nil)
	if deadline, ok := parent.Deadline(); ok {
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(grace))
	} else {
		ctx, cancel = context.WithCancel(ctx)
	}
	go func() {
		select {
		case <-parent.Done():
			time.AfterFunc(grace, cancel)
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}
