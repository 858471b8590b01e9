package recipes

import (
	"context"
	"errors"
	"time"

	"kvd"
)

// initialCount is the value from which a missing counter counts: 0 for a new queue. If the history
// shows a deleted counter, an undo may bring back its items, so it is the Unix time in microseconds.
func (k *queueKeys) initialCount(ctx context.Context) (int64, error) {
	// Each refusal names the beginning of the history, which may advance before the next attempt.
	for since := uint64(1); ; {
		_, err := k.db.Batch(ctx, kvd.Batch{If: []kvd.Condition{kvd.Unchanged(kvd.SingleKey(k.counter), since)}})
		switch {
		case isAny(err, kvd.ErrConditionFailed, kvd.ErrHistoryDiscarded):
		case isAny(err, kvd.ErrFailedPrecondition, kvd.ErrInvalidArgument):
			return 0, nil // a cluster below version 4 has neither the condition nor an undo
		default:
			return 0, definite(ctx, err, "reading the history of "+k.counter)
		}
		var discarded *kvd.HistoryError
		if _, err = k.db.Get(ctx, k.counter, kvd.At(since)); !errors.As(err, &discarded) {
			return time.Now().UnixMicro(), err
		} else if discarded.Oldest <= since {
			return time.Now().UnixMicro(), nil
		}
		since = discarded.Oldest
	}
}

func (k *queueKeys) readCounter(txn *kvd.Txn) (int64, error) {
	stored, err := txn.Get(k.counter)
	if err != nil {
		return 0, err
	} else if stored == nil {
		return k.initialCount(txn.Context())
	}
	return parseCounter(k.counter, stored)
}

func (k *queueKeys) incrementCounter(ctx context.Context) (int64, error) {
	for {
		number, err := k.db.Increment(ctx, k.counter, 1, kvd.If(kvd.Present(k.counter)))
		if !errors.Is(err, kvd.ErrConditionFailed) {
			return number, err
		}
		if number, err = k.initialCount(ctx); err == nil {
			_, err = k.db.Put(ctx, k.counter, decimal(number+1), kvd.If(kvd.Absent(k.counter)))
		}
		if !errors.Is(err, kvd.ErrConditionFailed) {
			return number + 1, err
		}
	}
}
