package recipes

import (
	"context"
	"math"
	"strings"
	"sync"
	"time"

	"kvd"
	"kvd/internal/errs"
)

// A Lock is a held lock, permit or leadership. It is safe for concurrent use.
type Lock struct {
	hold
	place    *place
	release  sync.Once
	released error
}

// Acquire waits for a fair, exclusive lock. ctx applies only to the wait.
func Acquire(ctx context.Context, db *kvd.Client, name string, o Options) (*Lock, error) {
	return acquire(ctx, db, name, markExclusive, 1, o)
}

// AcquireShared waits for a lock that excludes only the callers of Acquire.
func AcquireShared(ctx context.Context, db *kvd.Client, name string, o Options) (*Lock, error) {
	return acquire(ctx, db, name, markShared, 1, o)
}

// AcquirePermit waits for one permit of a semaphore. All callers must give the same number.
func AcquirePermit(ctx context.Context, db *kvd.Client, name string, permits int, o Options) (*Lock, error) {
	if err := checkCount("permits", permits, math.MaxInt32-1); err != nil {
		return nil, err
	}
	return acquire(ctx, db, name, markExclusive, permits, o)
}

func acquire(ctx context.Context, db *kvd.Client, name, mark string, permits int, o Options) (*Lock, error) {
	p, err := takePlace(ctx, db, name, mark+o.Owner, o)
	if err != nil {
		return nil, err
	}
	own, err := p.awaitTurn(ctx, mark == markShared, permits, waitUntil(o.MaxWait))
	if err != nil {
		endLease(p.lease, err)
		return nil, err
	}
	return &Lock{hold: newHold(p.lease, own.Key, own.Version), place: p}, nil
}

func (p *place) awaitTurn(ctx context.Context, shared bool, permits int, until time.Time) (*kvd.Entry, error) {
	wanted := selection{reverse: true, values: true}
	if !shared {
		wanted.limit = permits + 1
	}
	for {
		places, timestamp, err := p.line.between(0, p.number).read(ctx, p.db, wanted)
		if err != nil {
			return nil, err
		} else if !p.lease.Alive() || len(places) == 0 || numberOf(places[0]) != p.number {
			return nil, errs.New(kvd.ErrLeaseLost, "the wait for lock %q has lost its lease", p.name)
		}
		var ahead []kvd.Entry
		for _, other := range places[1:] {
			if !shared || strings.HasPrefix(string(other.Value), markExclusive) {
				ahead = append(ahead, other)
			}
		}
		if len(ahead) < permits {
			return &places[0], nil
		}
		blocker := leaderOf(ahead[len(ahead)-1])
		if reached(until) {
			return nil, errs.New(kvd.ErrWaitTimeout, "lock %q is held; ahead is owner %q", p.name, blocker.Owner)
		}
		if awaitChange(ctx, p.db, timestamp, nextRead(until), p.line.between(blocker.Number, p.number)); errs.Ended(ctx) {
			return nil, errs.Interrupted(ctx, "waiting for lock "+p.name)
		}
	}
}

// Number returns the fencing number. Each later holder has a higher one.
func (l *Lock) Number() int64 { return l.place.number }

// Release frees the lock, and returns kvd.ErrLeaseLost if it had been lost. After any other error,
// the lock expires instead. Further calls return the same result.
func (l *Lock) Release() error {
	l.release.Do(func() {
		ctx, cancel := context.WithTimeout(l.ctx, readAgainAfter)
		defer cancel()
		entry, err := l.place.db.GetEntry(ctx, l.key)
		lost := !l.Held() || err == nil && (entry == nil || entry.Version != l.version)
		l.end()
		if l.released = l.lease.Close(); lost {
			l.released = errs.New(kvd.ErrLeaseLost, "lock %q was lost before its release", l.place.name)
		}
	})
	return l.released
}

// A Leader is the holder of a lock: a program becomes a candidate by calling Acquire with an Owner.
// The zero value means that there is no leader.
type Leader struct {
	Number int64
	Owner  string
}

func leaderOf(place kvd.Entry) Leader {
	leader := Leader{Number: numberOf(place)}
	if len(place.Value) > 0 {
		leader.Owner = string(place.Value[1:])
	}
	return leader
}

// CurrentLeader returns the leader of an election.
func CurrentLeader(ctx context.Context, db *kvd.Client, name string) (Leader, error) {
	return AwaitLeader(ctx, db, name, Leader{Number: -1}, NoWait)
}

// AwaitLeader waits until CurrentLeader differs from known. maxWait is as in Options.
func AwaitLeader(ctx context.Context, db *kvd.Client, name string, known Leader, maxWait time.Duration) (Leader, error) {
	if err := checkName(name); err != nil {
		return Leader{}, err
	}
	line, until := seriesOf(name+"/"), waitUntil(maxWait)
	for {
		var leader Leader
		timestamp, err := line.each(ctx, db, selection{limit: 1, values: true},
			func(place kvd.Entry) { leader = leaderOf(place) })
		if err != nil || leader != known {
			return leader, err
		} else if reached(until) {
			return leader, errs.New(kvd.ErrWaitTimeout, "the leader of %q has not changed", name)
		}
		awaitChange(ctx, db, timestamp, nextRead(until), line)
	}
}
