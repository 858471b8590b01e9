// Package recipes has locks, elections, barriers and work queues. The stores execute their
// operations, so at least one must have release 0.5.0 or later. Programs in other languages and
// kvctl can share them.
package recipes

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"kvd"
	"kvd/internal/errs"
	"kvd/internal/private"
	"kvd/internal/session"
	pb "kvd/kvdpb"
)

// NoWait is the MaxWait of a call that fails instead of waiting for other programs.
const NoWait time.Duration = -1

const (
	requestWaitMax = 30 * time.Second
	forever        = 100 * 365 * 24 * time.Hour
)

var (
	sessionOf   = private.Session.(func(*kvd.Client) *session.Session)
	borrowLease = private.BorrowLease.(func(*kvd.Client, context.Context, time.Duration) (*kvd.Lease, bool, error))
	returnLease = private.ReturnLease.(func(*kvd.Lease))
	conditionOf = private.Condition.(func(*pb.Condition) kvd.Condition)
	followPlan  = private.FollowPlan.(func(*kvd.Txn, private.Planner) error)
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

func execute[R session.Response](ctx context.Context, db *kvd.Client, name string, request proto.Message) (R, error) {
	return session.Execute[R](ctx, sessionOf(db), name, request)
}

func waitUntil(maxWait time.Duration) time.Time {
	if maxWait == 0 {
		maxWait = forever
	}
	return time.Now().Add(maxWait)
}

func reached(until time.Time) bool { return !time.Now().Before(until) }

// nextWait returns the options of the next request of a wait.
func nextWait(ctx context.Context, until time.Time) *pb.WaitOptions {
	left, continues := time.Until(until), false
	if left <= 0 {
		return nil
	}
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(until) {
		left, continues = time.Until(deadline), true
	}
	if left > requestWaitMax {
		left, continues = requestWaitMax, true
	}
	return &pb.WaitOptions{Ms: millis(left), Continues: continues}
}

// isLast reports whether a response without a result ends the wait. A store may respond early.
func isLast(wait *pb.WaitOptions, until time.Time) bool {
	return !wait.GetContinues() && reached(until)
}

// millis rounds up, so that no wait or delay ends early.
func millis(duration time.Duration) uint64 {
	if duration < 0 {
		return 0
	}
	return uint64((duration + time.Millisecond - 1) / time.Millisecond)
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

func checkCount(name string, count, limit int) error {
	if count < 1 || count > limit {
		return errs.New(kvd.ErrLimitExceeded, "%s is %d, it must be from 1 to %d", name, count, limit)
	}
	return nil
}

func checkName(name string) error {
	return checkCount("the length of the name", len(name), kvd.MaxKeyBytes)
}
