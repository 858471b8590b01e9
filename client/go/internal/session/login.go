package session

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	pb "kvd/kvdpb"
)

const (
	loginTimeout = 10 * time.Second
	refusalPause = time.Second
)

// login holds the token for which the password was exchanged.
type login struct {
	mutex   sync.Mutex
	current *loginAttempt
}

// A login is expensive for the store, so concurrent calls share one attempt.
type loginAttempt struct {
	address string
	done    chan struct{}
	// These are set under the mutex, before done is closed.
	token   string
	failure *failure
	renewAt time.Time
}

// authenticate returns the target for calls to the address, after a login if one is due.
func (s *Session) authenticate(ctx context.Context, c *cluster, address string,
	deadline time.Time) (target, *failure) {
	if s.settings.User == "" {
		return target{cluster: c, address: address}, nil
	}
	for {
		attempt, finished := s.loginAttempt(c, address)
		if !finished && !s.await(ctx, c, attempt.done, deadline) {
			return target{}, &failure{code: codes.DeadlineExceeded, text: "no response to the login"}
		}
		// The failure of another store must not be attributed to this one.
		if f := attempt.failure; f == nil || f.ofLogin || attempt.address == address {
			return target{cluster: c, address: address, token: attempt.token}, f
		}
	}
}

// await returns false if the context ends, the deadline passes or the session leaves the cluster first.
func (s *Session) await(ctx context.Context, c *cluster, done <-chan struct{}, deadline time.Time) bool {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	select {
	case <-done:
		return true
	case <-ctx.Done():
	case <-c.ctx.Done():
	}
	return false
}

func (s *Session) loginAttempt(c *cluster, address string) (_ *loginAttempt, finished bool) {
	l := &c.login
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if a := l.current; a != nil && (a.renewAt.IsZero() || time.Now().Before(a.renewAt)) {
		return a, !a.renewAt.IsZero()
	}
	a := &loginAttempt{address: address, done: make(chan struct{})}
	l.current = a
	s.Go(func(ctx context.Context) {
		response, f := s.logIn(ctx, target{cluster: c, address: address})
		if f != nil && f.lost {
			c.routing.noteFailure(address, true) // the callers may have stopped waiting
		}
		l.mutex.Lock()
		defer l.mutex.Unlock()
		defer close(a.done)
		a.token, a.renewAt = response.GetToken(), time.Now()
		if f == nil {
			a.renewAt = a.renewAt.Add(time.Duration(1+response.Seconds/2) * time.Second)
		} else if a.failure = f.withAmbiguity(false); !f.transient() {
			a.failure.ofLogin, a.renewAt = true, a.renewAt.Add(refusalPause)
		}
	})
	return a, false
}

func (s *Session) logIn(ctx context.Context, store target) (*pb.LoginResponse, *failure) {
	try := func(password string) (*pb.LoginResponse, *failure) {
		request := &pb.LoginRequest{User: s.settings.User, Password: []byte(password)}
		call := startCall[pb.LoginResponse](ctx, s, store, "Access/Login", request)
		response, f := call.result(ctx, loginTimeout, true)
		if f == nil {
			s.password.Store(&password)
		}
		return response, f
	}
	if reread := s.settings.RereadPassword; reread != nil {
		if changed := reread(); changed != "" && changed != *s.password.Load() {
			// The file may change before the cluster's password does.
			if response, f := try(changed); f == nil || f.code != codes.Unauthenticated {
				return response, f
			}
		}
	}
	return try(*s.password.Load())
}

// adopt takes over the token of a survey, which saves a second login. It precedes any use of l.
func (l *login) adopt(other *login) {
	other.mutex.Lock()
	defer other.mutex.Unlock()
	if a := other.current; a != nil && a.token != "" {
		l.current = a
	}
}

// discard makes the next call log in, unless the token has already been replaced.
func (l *login) discard(token string) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.current != nil && l.current.token == token {
		l.current = nil
	}
}
