// Package recipes has locks, elections, barriers and work queues. Programs in C++ and Python and
// kvctl can share them.
package recipes

import (
	"context"
	"errors"
	"time"

	"kvd"
	"kvd/internal/errs"
)

// NoWait is the MaxWait of a call that fails instead of waiting for other programs.
const NoWait time.Duration = -1

const (
	readAgainAfter = 2 * time.Second
	watchPause     = 50 * time.Millisecond
	forever        = 100 * 365 * 24 * time.Hour
)

// Options configure a call that waits and has a lease.
type Options struct {
	// MaxWait limits the wait for other programs, and leads to kvd.ErrWaitTimeout. With 0, the call
	// waits until its context ends.
	MaxWait time.Duration
	// TTL is the time after which others proceed if this program dies. The default is 10 seconds.
	TTL time.Duration
	// Owner identifies this program to others.
	Owner string
}

func waitUntil(maxWait time.Duration) time.Time {
	if maxWait == 0 {
		maxWait = forever
	}
	return time.Now().Add(maxWait)
}

func reached(until time.Time) bool { return !time.Now().Before(until) }

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// nextRead limits one wait, after which the caller checks its lease and the keys again.
func nextRead(until time.Time) time.Time { return earlier(until, time.Now().Add(readAgainAfter)) }

// awaitChange waits for a change in a list of series, which is in key order. It may return early,
// and reports no errors: the caller reads again in any case.
func awaitChange(ctx context.Context, db *kvd.Client, after uint64, until time.Time, list ...series) {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	keys := kvd.Range{Start: list[0].keys().Start, End: list[len(list)-1].keys().End}
	watcher, err := db.Watch(ctx, keys, kvd.WatchOptions{After: after, KeysOnly: true})
	for err == nil {
		var next kvd.Changes
		next, err = watcher.Next(ctx)
		for _, change := range next.Changes {
			for _, one := range list {
				if one.has(change.Key) {
					return
				}
			}
		}
	}
	select {
	case <-ctx.Done():
	case <-time.After(watchPause):
	}
}

// endLease revokes the lease of a call that ends with err. It waits for that only if the cluster is
// known to respond, and ignores a failure, because the lease then expires.
func endLease(lease *kvd.Lease, err error) {
	if err == nil || errors.Is(err, kvd.ErrWaitTimeout) {
		_ = lease.Close()
	} else {
		lease.Abandon()
	}
}

// definite converts the error of a write whose outcome does not matter to the caller.
func definite(ctx context.Context, err error, detail string) error {
	if errors.Is(err, kvd.ErrClosed) {
		return errs.New(kvd.ErrClosed, "the client is closed: %s", detail)
	} else if errors.Is(err, kvd.ErrOutcomeUnknown) {
		return errs.Interrupted(ctx, detail)
	}
	return err
}

func isAny(err error, kinds ...error) bool {
	for _, kind := range kinds {
		if errors.Is(err, kind) {
			return true
		}
	}
	return false
}

func checkCount(name string, count, limit int) error {
	if count < 1 || count > limit {
		return errs.New(kvd.ErrLimitExceeded, "%s is %d, it must be from 1 to %d", name, count, limit)
	}
	return nil
}

func checkName(name string) error {
	return checkCount("the length of the name", len(name), kvd.MaxKeyBytes)
}
