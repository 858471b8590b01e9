package recipes

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"kvd"
	"kvd/internal/errs"
	pb "kvd/kvdpb"
)

// A Lock is a held lock, permit or leadership. It is safe for concurrent use.
type Lock struct {
	hold
	db       *kvd.Client
	name     string
	number   uint64
	release  sync.Once
	released error
}

// Acquire waits for a fair, exclusive lock. ctx applies only to the wait.
func Acquire(ctx context.Context, db *kvd.Client, name string, o Options) (*Lock, error) {
	return acquire(ctx, db, name, &pb.AcquireRequest{}, o)
}

// AcquireShared waits for a lock that excludes only the callers of Acquire.
func AcquireShared(ctx context.Context, db *kvd.Client, name string, o Options) (*Lock, error) {
	return acquire(ctx, db, name, &pb.AcquireRequest{Mode: pb.AcquireRequest_SHARED}, o)
}

// AcquirePermit waits for one permit of a semaphore. All callers must give the same number.
func AcquirePermit(ctx context.Context, db *kvd.Client, name string, permits int, o Options) (*Lock, error) {
	if err := checkCount("permits", permits, math.MaxInt32-1); err != nil {
		return nil, err
	}
	return acquire(ctx, db, name, &pb.AcquireRequest{Permits: uint64(permits)}, o)
}

func acquire(ctx context.Context, db *kvd.Client, name string, request *pb.AcquireRequest, o Options) (*Lock, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	request.Name, request.Owner = []byte(name), []byte(o.Owner)
	for until := waitUntil(o.MaxWait); ; {
		history := sessionOf(db).History()
		lease, reused, err := borrowLease(db, ctx, o.TTL)
		if err != nil {
			return nil, err
		}
		lock := &Lock{hold: hold{lease: lease}, db: db, name: name}
		place, err := lock.awaitTurn(ctx, request, until)
		if err == nil {
			return lock.conclude(place)
		}
		lease.Abandon()
		// The wait begins again if the lease has ended in the pool, or with a forced promotion.
		if !(reused && errors.Is(err, kvd.ErrNotFound) || history.Err() != nil && errors.Is(err, kvd.ErrLeaseLost)) {
			return nil, err
		}
	}
}

// awaitTurn returns the last response of the wait. After an error, the lease may have a place.
func (l *Lock) awaitTurn(ctx context.Context, request *pb.AcquireRequest, until time.Time) (*pb.AcquireResponse, error) {
	for request.LeaseId, request.Number = l.lease.ID(), 0; ; {
		request.Wait = nextWait(ctx, until)
		place, err := execute[*pb.AcquireResponse](ctx, l.db, l.name, request)
		if err != nil {
			err = errs.Definite(err, "waiting for lock %q", l.name)
		}
		if errors.Is(err, kvd.ErrAborted) || err == nil && !l.lease.Alive() {
			return nil, errs.New(kvd.ErrLeaseLost, "the wait for lock %q has lost its lease or its place", l.name)
		} else if err != nil || place.Acquired || isLast(request.Wait, until) {
			return place, err
		}
		request.Number = place.Number
	}
}

// conclude returns the lock if the wait was successful, and otherwise leaves the line.
func (l *Lock) conclude(place *pb.AcquireResponse) (*Lock, error) {
	l.number, l.version = place.Number, place.Version
	if place.Acquired {
		l.begin(l.lease, place.Key, place.Version)
		return l, nil
	} else if place.Number == 0 {
		returnLease(l.lease)
	} else {
		_, _ = l.leave() // after a failure, the end of the lease deletes the place
	}
	return nil, errs.New(kvd.ErrWaitTimeout, "lock %q is held; ahead is owner %q", l.name, place.Holder)
}

// leave deletes the place and ends the use of the lease. It tries only while the lease is alive.
func (l *Lock) leave() (released bool, _ error) {
	response, err := execute[*pb.ReleaseResponse](l.lease.Context(), l.db, l.name, &pb.ReleaseRequest{
		Name: []byte(l.name), Number: l.number, Version: l.version, LeaseId: l.lease.ID()})
	if response.GetReleased() {
		returnLease(l.lease)
		return true, nil
	}
	l.lease.Abandon()
	if errors.Is(err, context.Canceled) {
		return false, errs.New(kvd.ErrTimeout, "timed out: the lease of lock %q has ended during its release", l.name)
	} else if err != nil {
		return false, errs.Definite(err, "releasing lock %q", l.name)
	}
	return false, nil
}

// Number returns the fencing number. Each later holder has a higher one.
func (l *Lock) Number() int64 { return int64(l.number) }

// Release frees the lock, and returns kvd.ErrLeaseLost if it had been lost. After any other error,
// the lock ends with its lease instead. Further calls return the same result.
func (l *Lock) Release() error {
	l.release.Do(func() {
		held := l.Held()
		l.end()
		if !held {
			_ = l.lease.Close() // the store may still have the lease, which otherwise expires
		} else if held, l.released = l.leave(); l.released != nil {
			return
		}
		if !held {
			l.released = errs.New(kvd.ErrLeaseLost, "lock %q was lost before its release", l.name)
		}
	})
	return l.released
}
