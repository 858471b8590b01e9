package session

import (
	"context"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	pb "kvd/kvdpb"
)

const (
	requestBytesMax = 16 << 20
	envelopeBytes   = 1 << 20
)

// A pipelineKey selects a pipeline. Renewals of leases and probes must not queue behind a burst of
// the program's requests, so each store has a second pipeline for urgent ones. During a transfer,
// they also use a second connection.
type pipelineKey struct {
	target
	urgent   bool
	overflow int // counts the earlier pipelines, which had no capacity for another wait
}

var exchanges = sync.Pool{New: func() any { return &exchange{done: make(chan struct{}, 1)} }}

// exchange makes one attempt. It does not retain the item.
func (s *Session) exchange(ctx context.Context, key pipelineKey, item item,
	patience time.Duration, deadline time.Time) (*pb.PipelineResponse_Item, *failure) {
	e := exchanges.Get().(*exchange)
	defer func() {
		if e.response = nil; cap(e.request) <= bytesPerRequest {
			exchanges.Put(e)
		}
	}()
	var err error
	if e.request, err = (proto.MarshalOptions{}).MarshalAppend(e.request[:0], item.request); err != nil {
		return nil, &failure{code: codes.InvalidArgument, text: err.Error()}
	}
	if f := checkSize(e.request); f != nil {
		return nil, f
	}
	e.field, e.since, e.patience, e.deadline = item.field, time.Now(), patience, deadline
	e.waits, e.uploadEnds = item.wait > 0, time.Time{}
	key.secondary = key.urgent && s.connections.link(key.address).isCongested(e.since)
	p := s.submit(key, e)
	if p == nil {
		return nil, errShutDown
	}
	select {
	case <-e.done:
	case <-ctx.Done():
		p.abandon(e)
		<-e.done
	}
	if status := e.response.GetError(); status != nil {
		return nil, itemFailure(status)
	}
	return e.response, e.failure
}

func checkSize(request []byte) *failure {
	if len(request) <= requestBytesMax+envelopeBytes {
		return nil
	}
	return &failure{code: codes.InvalidArgument,
		text: fmt.Sprintf("the request has %d bytes, the limit is %d", len(request), requestBytesMax),
		detail: &pb.ErrorDetail{
			Detail: &pb.ErrorDetail_LimitExceeded{LimitExceeded: &pb.LimitExceeded{}}}}
}

// submit returns the pipeline that has accepted the exchange, or nil if the session is closed.
func (s *Session) submit(key pipelineKey, e *exchange) *pipeline {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for ; s.pipelines[key] != nil; key.overflow++ {
		if accepted, full := s.pipelines[key].submit(e); accepted {
			return s.pipelines[key]
		} else if !full {
			break
		}
	}
	p := newPipeline()
	p.submit(e)
	if !s.Go(func(context.Context) {
		p.run(key.cluster.ctx, s, key.target)
		s.mutex.Lock()
		defer s.mutex.Unlock()
		if s.pipelines[key] == p {
			delete(s.pipelines, key)
		}
	}) {
		return nil
	}
	s.pipelines[key] = p
	return p
}
