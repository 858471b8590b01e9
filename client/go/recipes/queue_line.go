package recipes

import (
	"context"
	"sort"
	"strconv"
	"sync/atomic"
	"time"

	"kvd"
)

const stalledAfter, stalledRounds, evictedMax = time.Second, 10, 1000

var lastWaiterNumber atomic.Int64

// nextWaiterNumber returns the Unix time in microseconds, but above all its earlier results:
// goroutines that enter a line in the same microsecond would replace each other's waiter.
func nextWaiterNumber() int64 {
	for {
		last, next := lastWaiterNumber.Load(), time.Now().UnixMicro()
		if next <= last {
			next = last + 1
		}
		if lastWaiterNumber.CompareAndSwap(last, next) {
			return next
		}
	}
}

// line is one worker's view of the line in which the workers of a queue divide its free items.
type line struct {
	db      *kvd.Client
	waiters series
	key     string // the worker's waiter; empty while it has none
	ignored bool

	ahead     []kvd.Entry
	timestamp uint64
	readAt    time.Time // of the first read that had this timestamp
}

func (l *line) mayEnter() bool { return l.key == "" && !l.ignored }

func (l *line) ignore() { l.ignored, l.ahead = true, nil }

func (l *line) wantedAhead() (sum int) {
	for _, waiter := range l.ahead {
		wanted, _ := strconv.Atoi(string(waiter.Value))
		if wanted < 1 || wanted > batchMax {
			wanted = 1
		}
		sum += wanted
	}
	return sum
}

// watched returns the waiter whose departure ends this worker's wait. If all watched their
// neighbours, a burst of items would wake one worker at a time.
func (l *line) watched() kvd.Entry {
	const stride = 16
	if len(l.ahead) >= stride {
		return l.ahead[len(l.ahead)-stride]
	}
	return l.ahead[len(l.ahead)-1]
}

func (l *line) read(ctx context.Context) error {
	if l.ignored {
		return nil
	}
	waiters, timestamp, err := l.waiters.read(ctx, l.db, selection{values: true})
	if err != nil {
		return err
	} else if timestamp != l.timestamp {
		l.timestamp, l.readAt = timestamp, time.Now()
	}
	sort.SliceStable(waiters, func(i, j int) bool { return waiters[i].Version < waiters[j].Version })
	for i, waiter := range waiters {
		if waiter.Key == l.key {
			l.ahead = waiters[:i]
			return nil
		}
	}
	l.ahead, l.key = waiters, ""
	return nil
}

func (l *line) enter(ctx context.Context, lease *kvd.Lease, count int) error {
	// Rising keys keep the deleted waiters in one range, which the store's scans skip.
	key := l.waiters.key(nextWaiterNumber())
	_, err := l.db.Put(ctx, key, decimal(count), kvd.WithLease(lease.ID()))
	if isAny(err, kvd.ErrQuotaExceeded, kvd.ErrPermissionDenied, kvd.ErrDiskFull) {
		l.ignore()
		return nil
	} else if err != nil {
		return err
	}
	l.key = key
	return l.read(ctx)
}

// evictStalled removes the waiters that leave an item unclaimed. The limit grows with the duration
// of this worker's own round, because on an overloaded cluster all workers would evict each other.
func (l *line) evictStalled(ctx context.Context, free []kvd.Entry, round time.Duration) error {
	// The clock of an idle group stands still.
	limit := kvd.TimeOf(l.timestamp).Add(time.Since(l.readAt) - stalledAfter - stalledRounds*round)
	if len(free) == 0 || !kvd.TimeOf(free[0].Version).Before(limit) {
		return nil
	}
	var batch kvd.Batch
	for len(l.ahead) > 0 && kvd.TimeOf(l.ahead[0].Version).Before(limit) && len(batch.Then) < evictedMax {
		batch.Then, l.ahead = append(batch.Then, kvd.OpDelete(l.ahead[0].Key)), l.ahead[1:]
	}
	_, err := l.db.Batch(ctx, batch)
	return err
}
