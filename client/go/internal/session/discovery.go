package session

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"

	"kvd/internal/errs"
	pb "kvd/kvdpb"
)

const (
	probeTimeout  = 800 * time.Millisecond
	upgradeNeeded = "locks, queues and collections need at least one store of release 0.5.0 or later"
)

// route chooses the store for an attempt, and refreshes the map in the background if that is due.
func (s *Session) route(c *cluster, key string, now time.Time, served bool) route {
	to, locate := c.routing.find(key, now, served)
	if locate {
		s.Go(func(ctx context.Context) {
			var response *pb.LocateResponse
			if store, f := s.authenticate(ctx, c, to.address, now.Add(attemptTimeout)); f == nil {
				request := &pb.LocateRequest{Start: []byte(key), Limit: 1000, Stores: true}
				if response, f = s.locate(ctx, store, request, attemptTimeout); f != nil {
					c.routing.noteFailure(to.address, f.lost)
				}
			}
			c.routing.noteLocated(response)
			s.surveyIfDue(c)
		})
	}
	return to
}

func (s *Session) locate(ctx context.Context, store target, request *pb.LocateRequest,
	timeout time.Duration) (*pb.LocateResponse, *failure) {
	request.Header = &pb.RequestHeader{ClusterId: store.cluster.id.Load()}
	response, f := s.exchange(ctx, pipelineKey{target: store, urgent: true},
		item{field: fieldLocate, request: request}, timeout, time.Now().Add(forever))
	store.cluster.id.CompareAndSwap(0, response.GetLocate().GetHeader().GetClusterId())
	return response.GetLocate(), f
}

// avoidOutdated follows the refusal of a served request by a store of an earlier release. It returns
// an error if all stores of the cluster have refused this call.
func (s *Session) avoidOutdated(ctx context.Context, r *retries) error {
	if r.firstRefusal.IsZero() {
		r.firstRefusal = r.began
	}
	routing := r.cluster.routing
	if routing.noteOutdated(r.route.address); !routing.allOutdated(r.firstRefusal) {
		return nil
	}
	response, f := s.locate(ctx, r.store, &pb.LocateRequest{Limit: 1, Stores: true}, r.patience())
	if f != nil {
		return s.pause(ctx, r, f)
	} else if routing.noteStores(response); !routing.allOutdated(r.firstRefusal) {
		return nil
	}
	return errs.New(errs.FailedPrecondition, "%s, but all stores run earlier releases: upgrade one", upgradeNeeded)
}

// A probe distinguishes a frozen store from one that has nothing to send.
type probe struct {
	began  time.Time
	done   chan struct{}
	frozen bool // valid after done
}

// probe returns a recent probe of the store, which all silent calls share.
func (s *Session) probe(store target) *probe {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	key := target{cluster: store.cluster, address: store.address}
	if p := s.probes[key]; p != nil && time.Since(p.began) < probeTimeout {
		return p
	}
	p := &probe{began: time.Now(), done: make(chan struct{})}
	s.probes[key] = p
	s.Go(func(ctx context.Context) {
		_, f := s.locate(ctx, store, &pb.LocateRequest{Limit: 1}, probeTimeout)
		p.frozen = f != nil && f.code == codes.DeadlineExceeded
		close(p.done)
	})
	return p
}
