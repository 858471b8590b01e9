package main

// One watch stream of one side, and all that it has received.

import (
	"context"
	"fmt"
	"sync"
	"time"

	"../harness"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"go.etcd.io/etcd/mvcc/mvccpb"
	"google.golang.org/grpc"
)

// A response of several events is split at this size if its watch asks for fragments.
const fragmentBytes = requestBytesMax + 512<<10

// What a watch has received.
type received struct {
	events     []*mvccpb.Event
	ends       []*pb.WatchResponse // compacted or cancelled
	revision   int64               // of the last event
	progress   int64               // of the last progress response for this watch alone
	notified   bool                // there was such a response
	fragments  int
	oversized  bool // a response was large enough to be split
	inFragment bool
}

type watchStream struct {
	pb.Watch_WatchClient
	close func()

	mutex   sync.Mutex
	changed chan struct{}
	replies []*pb.WatchResponse // to create and progress requests
	watches map[int64]*received
	err     error // of the stream, or of a response that no server may send
}

func openWatchStream(conn *grpc.ClientConn) *watchStream {
	ctx, cancel := context.WithCancel(context.Background())
	client, err := pb.NewWatchClient(conn).Watch(ctx)
	harness.Must(err)
	s := &watchStream{Watch_WatchClient: client, close: cancel, changed: make(chan struct{}, 1),
		watches: map[int64]*received{}}
	go s.receive()
	return s
}

func (s *watchStream) receive() {
	for err := error(nil); err == nil; {
		var response *pb.WatchResponse
		response, err = s.Recv()
		s.mutex.Lock()
		if err == nil {
			err = s.record(response)
		}
		s.err = err
		s.mutex.Unlock()
		select {
		case s.changed <- struct{}{}:
		default:
		}
	}
}

func (s *watchStream) record(r *pb.WatchResponse) error {
	hideIDs(r.Header)
	if r.Created && !r.Canceled {
		s.watches[r.WatchId] = &received{}
	}
	w := s.watches[r.WatchId]
	switch {
	case r.Created || r.WatchId == -1:
		s.replies = append(s.replies, r)
	case w == nil:
		return fmt.Errorf("a response for no watch: %v", r)
	case r.Canceled:
		w.ends = append(w.ends, r)
	case len(w.ends) > 0:
		return fmt.Errorf("a response after the end of its watch: %v", r)
	case len(r.Events) == 0:
		w.progress, w.notified = r.Header.Revision, true
	case r.Header.Revision < r.Events[len(r.Events)-1].Kv.ModRevision:
		return fmt.Errorf("an event is newer than its header: %v", r)
	case !w.inFragment && w.revision == r.Events[0].Kv.ModRevision:
		return fmt.Errorf("a revision goes on in another response: %v", r)
	default:
		w.events = append(w.events, r.Events...)
		w.revision = r.Events[len(r.Events)-1].Kv.ModRevision
		w.oversized = w.oversized || len(r.Events) > 1 && r.Size() >= fragmentBytes
		if w.inFragment = r.Fragment; r.Fragment {
			w.fragments++
		}
	}
	return nil
}

// await returns nil once the condition, which is called under the mutex, is true.
func (s *watchStream) await(condition func() bool) error {
	deadline := time.NewTimer(harness.Patience)
	defer deadline.Stop()
	for {
		s.mutex.Lock()
		done, err := condition(), s.err
		s.mutex.Unlock()
		if done || err != nil {
			return err
		}
		select {
		case <-s.changed:
		case <-deadline.C:
			return context.DeadlineExceeded
		}
	}
}

// request sends a create or progress request, and returns its reply.
func (s *watchStream) request(request *pb.WatchRequest) (a answer) {
	_ = s.Send(request) // await returns the stream's error
	a.err = s.await(func() bool {
		if len(s.replies) > 0 {
			a.response, s.replies = s.replies[0], s.replies[1:]
		}
		return a.response != nil
	})
	return a
}

// take waits for so many events and ends of a watch, and returns what the watch has by then.
// Events for which `counts` is false are left out.
func (s *watchStream) take(id int64, events, ends int, counts func(*mvccpb.Event) bool) (
	taken received, err error) {
	err = s.await(func() bool {
		w := s.watches[id]
		if w == nil {
			return true
		}
		before := taken.events
		taken = *w
		taken.events = before
		for _, event := range w.events {
			if counts(event) {
				taken.events = append(taken.events, event)
			}
		}
		w.events = nil
		return len(taken.events) >= events && len(taken.ends) >= ends
	})
	return taken, err
}
