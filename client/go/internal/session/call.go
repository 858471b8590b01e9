package session

import (
	"context"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	pb "kvd/kvdpb"
)

const (
	// This exceeds the interval of a watch's progress reports, so a healthy watch causes no probe.
	silenceBeforeProbe = 1300 * time.Millisecond
	// On a link with a long delay, each probe times out, and would end the call again and again.
	frozenInterval = 10 * time.Second
)

var (
	errEnded       = &failure{code: codes.Unavailable, text: "the call has ended early", ambiguous: true}
	errInterrupted = noResponse(true)
	errFrozen      = &failure{code: codes.Unavailable, text: "the store has stopped responding",
		lost: true, ambiguous: true}
)

// A call is one RPC with one request, and any number of responses of type R.
type call[R any] struct {
	session   *Session
	store     target
	cancel    context.CancelFunc
	responses chan *R
	end       *failure // valid after responses is closed

	// These describe the wait for the next response, which may span several calls of next.
	silence  time.Duration
	probeDue time.Duration
	probe    *probe
}

// startCall does not retain the request. The call lasts until ctx ends or it is cancelled.
func startCall[R any](ctx context.Context, s *Session, store target, method string,
	request proto.Message) *call[R] {
	c := &call[R]{session: s, store: store, responses: make(chan *R), probeDue: silenceBeforeProbe}
	ctx, c.cancel = context.WithCancel(ctx)
	finish := func(f *failure) { c.end = f; close(c.responses) }
	encoded, err := proto.Marshal(request)
	if err != nil {
		finish(&failure{code: codes.InvalidArgument, text: err.Error()})
	} else if f := checkSize(encoded); f != nil {
		finish(f)
	} else if !s.Go(func(context.Context) {
		finish(s.connections.withStream(ctx, store, method, func(stream grpc.ClientStream) *failure {
			_ = stream.SendMsg(encoded) // RecvMsg returns the cause of a failure
			return c.receive(ctx, stream)
		}))
	}) {
		finish(errShutDown)
	} else if len(encoded) >= uploadBytesMin {
		end := uploadEnd(len(encoded))
		s.Go(func(context.Context) {
			for s.Sleep(ctx, uploadProbeDelay, "") == nil && time.Now().Before(end) {
				s.probeUpload(store)
			}
		})
	}
	return c
}

func (c *call[R]) receive(ctx context.Context, stream grpc.ClientStream) *failure {
	for {
		response := new(R)
		if err := stream.RecvMsg(response); err == io.EOF {
			return errEnded
		} else if err != nil {
			return rpcFailure(err)
		}
		if m, ok := any(response).(interface{ GetAnnouncedBytes() uint64 }); ok && m.GetAnnouncedBytes() != 0 {
			continue // an announcement has no content
		}
		select {
		case c.responses <- response:
		case <-ctx.Done():
			return noResponse(true)
		case <-c.session.ctx.Done():
			return errShutDown.withAmbiguity(true)
		}
	}
}

// next waits for a response. If ctx ends, it returns errInterrupted and can be called again.
func (c *call[R]) next(ctx context.Context, patience time.Duration, mayProbe bool) (*R, *failure) {
	began := time.Now().Add(-c.silence)
	giveUp, probeTimer := time.NewTimer(patience-c.silence), time.NewTimer(c.probeDue-c.silence)
	defer giveUp.Stop()
	defer probeTimer.Stop()
	for {
		var probed chan struct{}
		if c.probe != nil {
			probed = c.probe.done
		}
		select {
		case response, ok := <-c.responses:
			if !ok {
				c.silence = time.Since(began)
				return nil, c.end
			}
			c.silence, c.probeDue, c.probe = 0, silenceBeforeProbe, nil
			return response, nil
		case <-probeTimer.C:
			if mayProbe && c.session.hasAlternative(c.store.cluster) {
				c.probe = c.session.probe(c.store)
			}
			c.probeDue += silenceBeforeProbe
			probeTimer.Reset(silenceBeforeProbe)
		case <-probed:
			if c.probe.frozen {
				return nil, errFrozen
			}
			c.probe = nil
		case <-giveUp.C:
			grace := c.session.connections.link(c.store.address).grace()
			if grace <= 0 {
				return nil, noResponse(true)
			}
			giveUp.Reset(grace)
		case <-c.store.cluster.ctx.Done():
			if c.session.ctx.Err() != nil {
				return nil, errShutDown.withAmbiguity(true)
			}
			return nil, errLeft
		case <-ctx.Done():
			c.silence = time.Since(began)
			return nil, errInterrupted
		}
	}
}

// result returns the response of a unary call, and ends the call.
func (c *call[R]) result(ctx context.Context, patience time.Duration, mayProbe bool) (*R, *failure) {
	defer c.cancel()
	return c.next(ctx, patience, mayProbe)
}

// A Method is an idempotent unary RPC that any store can serve.
type Method struct {
	Name    string
	Takes   time.Duration // the time that a healthy store may need
	Changes bool          // an attempt without a response leads to OutcomeUnknown
	Pin     *Pin          // required with Changes, because another cluster would not recognise a retry
}

// Call executes a method. The default timeout does not interrupt an attempt at a healthy store.
func Call[R any](ctx context.Context, s *Session, method Method, request proto.Message) (*R, error) {
	r, ambiguous := retries{deadline: s.Deadline(ctx), pin: method.Pin}, false
	var frozenAt time.Time
	for {
		f := s.begin(ctx, &r, "")
		if f == nil {
			f = s.checkStore(ctx, &r)
		}
		if f == nil {
			var response *R
			response, f = startCall[R](ctx, s, r.store, method.Name, request).result(
				ctx, 2*r.patience()+method.Takes, time.Since(frozenAt) > frozenInterval)
			if f == nil || method.Changes && f.ambiguous {
				r.pin.set(r.cluster)
			}
			if f == nil {
				return response, nil
			} else if f == errFrozen {
				frozenAt = time.Now()
			}
		}
		ambiguous = ambiguous || method.Changes && f.ambiguous
		if err := s.pause(ctx, &r, f); err != nil {
			return nil, outcome(err, ambiguous && !f.recorded(), method.Name)
		}
	}
}

// checkStore precedes requests that do not name their cluster.
func (s *Session) checkStore(ctx context.Context, r *retries) *failure {
	ctx, cancel := context.WithDeadline(ctx, r.deadline)
	defer cancel()
	_, f := s.locate(ctx, r.store, &pb.LocateRequest{Limit: 1}, r.patience())
	if f != nil && (f.lost || f.detail.GetWrongCluster() != nil) {
		return f.withAmbiguity(false)
	}
	return nil
}
