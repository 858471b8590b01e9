package session

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"

	pb "kvd/kvdpb"
)

const probeTimeout = 800 * time.Millisecond

// route chooses the store for an attempt, and refreshes the map in the background if that is due.
func (s *Session) route(key string, now time.Time) route {
	to, locate := s.routing.find(key, now)
	if locate {
		s.Go(func(ctx context.Context) {
			var response *pb.LocateResponse
			if store, f := s.authenticate(ctx, to.address, now.Add(attemptTimeout)); f == nil {
				request := &pb.LocateRequest{Start: []byte(key), Limit: 1000, Stores: true}
				if response, f = s.locate(ctx, store, request, attemptTimeout); f != nil {
					s.routing.noteFailure(to.address, f.lost)
				}
			}
			s.routing.noteLocated(response)
		})
	}
	return to
}

func (s *Session) locate(ctx context.Context, store target, request *pb.LocateRequest,
	timeout time.Duration) (*pb.LocateResponse, *failure) {
	request.Header = &pb.RequestHeader{ClusterId: s.clusterID.Load()}
	response, f := s.exchange(ctx, pipelineKey{store, true}, item{fieldLocate, request}, timeout, time.Now().Add(timeout))
	s.clusterID.CompareAndSwap(0, response.GetLocate().GetHeader().GetClusterId())
	return response.GetLocate(), f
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
	if p := s.probes[store.address]; p != nil && time.Since(p.began) < probeTimeout {
		return p
	}
	p := &probe{began: time.Now(), done: make(chan struct{})}
	s.probes[store.address] = p
	s.Go(func(ctx context.Context) {
		_, f := s.locate(ctx, store, &pb.LocateRequest{Limit: 1}, probeTimeout)
		p.frozen = f != nil && f.code == codes.DeadlineExceeded
		close(p.done)
	})
	return p
}
