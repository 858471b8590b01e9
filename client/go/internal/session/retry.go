package session

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"

	"kvd/internal/errs"
)

const (
	attemptTimeout = 2 * time.Second
	patienceMax    = time.Minute
	backoffMin     = 10 * time.Millisecond
	backoffMax     = 500 * time.Millisecond
	silenceMin     = 100 * time.Millisecond
	loginsMax      = 3
	// The stores that remain of a lost cluster respond, but elect no leader.
	attemptsBeforeSurvey = 5
)

// retries is the state of one call across its attempts.
type retries struct {
	deadline time.Time
	attempt  uint32 // from 1
	began    time.Time
	cluster  *cluster
	route    route
	store    target
	logins   int
	doubts   int // the refusals that a survey has not explained
	pin      *Pin
	cause    string // the last failure that was not a timeout

	served       bool          // the request needs a store of release 0.5.0
	firstRefusal time.Time     // the start of the first attempt at an earlier release
	wait         time.Duration // the time for which the attempt may wait at its store
}

// extendDeadline adds the time that a failed attempt has spent in its wait.
func (r *retries) extendDeadline() {
	waited := time.Since(r.began)
	if waited > r.wait {
		waited = r.wait
	}
	r.deadline = r.deadline.Add(waited)
}

// patience grows, so that a slow link or store cannot starve the call.
func (r *retries) patience() time.Duration {
	if grown := attemptTimeout * time.Duration(1+r.attempt/3); grown < patienceMax {
		return grown
	}
	return patienceMax
}

// begin chooses the store of the next attempt.
func (s *Session) begin(ctx context.Context, r *retries, key string) (f *failure) {
	r.attempt++
	r.began, r.cluster = time.Now(), s.cluster.Load()
	if r.cluster.provisional {
		if f := s.awaitChoice(ctx, r); f != nil {
			return f
		}
		r.began = time.Now()
	}
	if r.pin.excludes(r.cluster) {
		return errPinned
	}
	r.route = s.route(r.cluster, key, r.began, r.served)
	expired := ctx.Err() != nil || !r.began.Before(r.deadline)
	if r.route.group == 0 && !expired {
		// A client whose first call has succeeded must survive the loss of its only configured store.
		discovered := r.cluster.routing.discovery()
		expired = discovered != nil && !s.await(ctx, r.cluster, discovered, r.deadline)
	}
	if expired {
		return &failure{code: codes.DeadlineExceeded, text: "the request was not sent"}
	}
	r.store, f = s.authenticate(ctx, r.cluster, r.route.address, r.deadline)
	return f
}

// pause waits before the next attempt, or returns the error of the call.
func (s *Session) pause(ctx context.Context, r *retries, f *failure) error {
	if f.code == codes.Unauthenticated && r.store.token != "" && r.logins < loginsMax {
		r.logins++
		r.cluster.login.discard(r.store.token)
	} else if !f.transient() && !s.outlasts(ctx, r, f) {
		return f.toError()
	} else if f.lost || f.code == codes.Unavailable && r.attempt >= attemptsBeforeSurvey {
		s.suspect(r.cluster)
	}
	// Calls with short deadlines must also leave a frozen store, but a call that ends at once or
	// during its wait says nothing about its store.
	timedOut := f.code == codes.DeadlineExceeded || f.code == codes.Canceled
	if f.detail.GetBusy() == nil && (!timedOut || time.Since(r.began) >= silenceMin+r.wait) {
		r.cluster.routing.noteFailure(r.route.address, f.lost)
	}
	detail := fmt.Sprintf("attempt %d at %s: %s", r.attempt, r.route.address, f.text)
	if !timedOut {
		r.cause = detail
	} else if r.cause != "" {
		detail += "; " + r.cause
	}
	if !r.firstRefusal.IsZero() {
		detail += "; " + upgradeNeeded + ", and some stores run an earlier release"
	}
	delay := backoff(r.attempt)
	if r.cluster != s.cluster.Load() {
		delay = 0
	} else if delay < f.retryAfter() {
		delay = f.retryAfter()
	}
	ctx, cancel := context.WithDeadline(ctx, r.deadline)
	defer cancel()
	return s.Sleep(ctx, delay, detail)
}

func backoff(attempt uint32) time.Duration {
	ceiling := backoffMax
	if attempt < 7 {
		ceiling = backoffMin << attempt / 2
	}
	return ceiling/2 + Jitter(ceiling/2)
}

func outcome(err error, ambiguous bool, change string) error {
	if ambiguous {
		return errs.Unknown(change, err)
	}
	return err
}
