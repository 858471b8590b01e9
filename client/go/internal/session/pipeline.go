package session

import (
	"context"
	"math"
	"runtime"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"

	pb "kvd/kvdpb"
)

const (
	pipelineMethod  = "Kv/Pipeline"
	messageItemsMax = 128
	messageBytesMax = 1 << 20
	windowRequests  = 2048
	bytesPerRequest = 8 << 10 // a larger request counts as several
	waitsMax        = 8192    // a store allows 16,384 requests in flight on a stream
)

// An exchange is one attempt in a pipeline. Its owner may reuse it after it has received from done.
type exchange struct {
	field      protowire.Number // of the request in its item
	request    []byte
	since      time.Time
	patience   time.Duration // the attempt fails this long after since
	deadline   time.Time
	uploadEnds time.Time // set if it was sent in a large message
	id         uint64
	sent       bool
	waits      bool // the store may delay the response until an event occurs
	response   *pb.PipelineResponse_Item
	failure    *failure
	done       chan struct{} // has capacity 1
}

func (e *exchange) cost() int {
	if e.waits {
		return 0 // a window full of waits would block the request that ends them
	}
	return 1 + len(e.request)/bytesPerRequest
}

// A pipeline is one Kv.Pipeline stream. Concurrent requests share messages. They also share one
// timer, because a timer for each would be a large part of their cost.
type pipeline struct {
	wake chan struct{}

	mutex          sync.Mutex
	ended          bool
	pending        map[uint64]*exchange
	nextID         uint64
	nextToSend     uint64 // pending exchanges with lower IDs have been sent
	inFlight       int    // their cost
	lowestAnswered uint64 // since the last sweep
	usedAt         time.Time
	waits          map[uint64]bool // the waits without a response, including those that were abandoned
	responded      bool            // since the last sweep
}

func newPipeline() *pipeline {
	return &pipeline{wake: make(chan struct{}, 1), pending: map[uint64]*exchange{},
		waits: map[uint64]bool{}, lowestAnswered: math.MaxUint64, usedAt: time.Now()}
}

// submit queues the exchange, unless the pipeline has ended or is full of waits.
func (p *pipeline) submit(e *exchange) (accepted, full bool) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if full = e.waits && len(p.waits) >= waitsMax; full || p.ended {
		return false, full
	} else if e.waits {
		p.waits[p.nextID] = true
	}
	e.id, e.sent, p.usedAt = p.nextID, false, e.since
	p.pending[e.id] = e
	p.nextID++
	p.wakeSender()
	return true, false
}

// abandon completes the exchange if it is still pending.
func (p *pipeline) abandon(e *exchange) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.pending[e.id] == e {
		p.complete(e, nil, noResponse(e.sent))
	}
}

// complete requires the mutex.
func (p *pipeline) complete(e *exchange, response *pb.PipelineResponse_Item, f *failure) {
	delete(p.pending, e.id)
	if e.sent {
		if p.inFlight >= windowRequests {
			p.wakeSender()
		}
		p.inFlight -= e.cost()
	} else {
		delete(p.waits, e.id)
	}
	e.response, e.failure = response, f
	e.done <- struct{}{}
}

func (p *pipeline) wakeSender() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// run serves the pipeline until it breaks or is idle, and then fails the pending exchanges.
func (p *pipeline) run(ctx context.Context, s *Session, to target) {
	ctx, cancel := context.WithCancel(ctx)
	var helpers sync.WaitGroup
	defer helpers.Wait()
	defer cancel()
	helpers.Add(1)
	go func() { defer helpers.Done(); p.sweepUntilIdle(ctx, s, to); cancel() }()
	f := s.connections.withStream(ctx, to, pipelineMethod, func(stream grpc.ClientStream) *failure {
		// Writes that wait for the store's headers have a known outcome if the store is frozen.
		if _, err := stream.Header(); err == nil {
			helpers.Add(1)
			go func() { defer helpers.Done(); p.send(ctx, stream) }()
		}
		return p.receive(stream)
	})
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.ended = true
	for _, e := range p.pending {
		p.complete(e, nil, f.withAmbiguity(e.sent))
	}
}

func (p *pipeline) send(ctx context.Context, stream grpc.ClientStream) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.wake:
		}
		runtime.Gosched() // lets other runnable callers add their requests
		for message := p.takeMessage(); len(message) > 0; message = p.takeMessage() {
			if stream.SendMsg(message) != nil {
				return // receive gets the cause
			}
		}
	}
}

// takeMessage serialises a PipelineRequest with the next requests that fit the window.
func (p *pipeline) takeMessage() []byte {
	const itemsField, framingBytesMax = 1, 24
	p.mutex.Lock()
	defer p.mutex.Unlock()
	taken, size := make([]*exchange, 0, messageItemsMax), 0
	for ; p.nextToSend < p.nextID && p.inFlight < windowRequests; p.nextToSend++ {
		e := p.pending[p.nextToSend]
		if e == nil {
			continue
		}
		if len(taken) == messageItemsMax || size > 0 && size+len(e.request) > messageBytesMax {
			break
		}
		e.sent = true
		p.inFlight += e.cost()
		taken, size = append(taken, e), size+len(e.request)+framingBytesMax
	}
	message := make([]byte, 0, size)
	for _, e := range taken {
		if size >= uploadBytesMin {
			e.uploadEnds = uploadEnd(p.inFlight * bytesPerRequest)
		}
		itemBytes := protowire.SizeTag(fieldID) + protowire.SizeVarint(e.id) +
			protowire.SizeTag(e.field) + protowire.SizeBytes(len(e.request))
		message = protowire.AppendTag(message, itemsField, protowire.BytesType)
		message = protowire.AppendVarint(message, uint64(itemBytes))
		message = protowire.AppendTag(message, fieldID, protowire.VarintType)
		message = protowire.AppendVarint(message, e.id)
		message = protowire.AppendTag(message, e.field, protowire.BytesType)
		message = protowire.AppendBytes(message, e.request)
	}
	return message
}

func (p *pipeline) receive(stream grpc.ClientStream) *failure {
	for {
		var message pb.PipelineResponse
		if err := stream.RecvMsg(&message); err != nil {
			return rpcFailure(err)
		}
		p.mutex.Lock()
		p.responded = true
		for _, item := range message.Items {
			if p.waits[item.Id] {
				delete(p.waits, item.Id)
			} else if item.Id < p.lowestAnswered {
				p.lowestAnswered = item.Id
			}
			if e := p.pending[item.Id]; e != nil {
				p.complete(e, item, nil)
			}
		}
		p.mutex.Unlock()
	}
}
