package main

// Creates and cancels watches on both sides, and compares their events. The reference's history
// of all keys tells how many events to wait for.

import (
	"context"
	"fmt"

	"../harness"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"go.etcd.io/etcd/mvcc/mvccpb"
	"google.golang.org/grpc"
)

const watchesMax = 4 // of a pair of streams

type watch struct {
	id      int64
	request *pb.WatchCreateRequest
	next    int64 // the first revision that is not yet compared
	ends    int   // responses that end it: one if it is compacted, one more if it is cancelled
	// Only kvd has the deletes of this revision: the compaction's when the watch began.
	compacted int64
}

// Two streams that get the same requests.
type streamPair struct {
	reference, tested *watchStream
	node              *grpc.ClientConn
	watches           []*watch // oldest first
}

func (w *watch) counts(e *mvccpb.Event) bool {
	return e.Type != mvccpb.DELETE || e.Kv.ModRevision != w.compacted
}

func (w *watch) wants(e *mvccpb.Event) bool {
	for _, filter := range w.request.Filters {
		if (filter == pb.WatchCreateRequest_NOPUT) == (e.Type == mvccpb.PUT) {
			return false
		}
	}
	start := string(w.request.Key)
	if start == "" {
		start = "\x00"
	}
	return e.Kv.ModRevision >= w.next && w.counts(e) &&
		harness.InRange(string(e.Kv.Key), start, string(w.request.RangeEnd))
}

func creation(request *pb.WatchCreateRequest) *pb.WatchRequest {
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}}
}

// readHistory brings the history up to the newest revision.
func (r *run) readHistory() {
	for r.historyRevision < r.revision {
		taken, err := r.historyStream.take(0, 1, 0, func(*mvccpb.Event) bool { return true })
		harness.Must(err)
		r.history = append(r.history, taken.events...)
		r.historyRevision = taken.revision
	}
}

// progress compares the replies to a progress request. The node may lag at first.
func (r *run) progress(p *streamPair) {
	request := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{
		ProgressRequest: &pb.WatchProgressRequest{}}}
	r.count(request.GetProgressRequest(), nil)
	want, got := r.referenceProgress(), answer{}
	if harness.OnEtcd {
		return
	}
	// For a node that lags, a watch from the next revision would be one from the future.
	_, err := pb.NewKVClient(p.node).Range(context.Background(),
		&pb.RangeRequest{Key: []byte("a"), CountOnly: true})
	harness.Must(err)
	for _, w := range p.watches {
		if r.startsLater(w) && !harness.OnEtcd {
			r.progressByWatch(p, request)
			return
		}
	}
	if !harness.Until(func() bool {
		got = p.tested.request(request)
		return want.equals(got) || got.err != nil
	}) || got.err != nil {
		r.differ(request, want, got)
	}
}

// referenceProgress returns etcd 3.4's reply to a progress request. etcd 3.5 sends none if the
// stream has no watch, or one that lags or is compacted, so the reply is constructed instead.
func (r *run) referenceProgress() answer {
	read := ask(r.reference, &pb.RangeRequest{Key: []byte("a"), CountOnly: true})
	harness.Must(read.err)
	return answer{response: &pb.WatchResponse{Header: headerOf(read.response), WatchId: -1}}
}

func (r *run) startsLater(w *watch) bool { return w.request.StartRevision > r.revision+1 }

// progressByWatch checks kvd's replies on a stream that has a watch from a future revision: each
// other watch gets its own. etcd 3.4.23 sends one for all watches.
func (r *run) progressByWatch(p *streamPair, request *pb.WatchRequest) {
	r.counts["progress by watch"]++
	harness.Must(p.tested.Send(request))
	err := p.tested.await(func() bool {
		for _, w := range p.watches {
			got := p.tested.watches[w.id]
			if !r.startsLater(w) && len(got.ends) == 0 && got.progress != r.revision {
				return false
			}
		}
		return true
	})
	// The node handles a stream's requests in order. Before the next write, wait for a later one.
	empty := creation(&pb.WatchCreateRequest{Key: []byte("b"), RangeEnd: []byte("a")})
	got := p.tested.request(empty)
	if reply, _ := got.response.(*pb.WatchResponse); err != nil || !reply.GetCreated() {
		r.differ(request, "progress for each watch that has started", fmt.Sprint(err, got))
	}
}

func (r *run) watchRequest() *pb.WatchCreateRequest {
	request := &pb.WatchCreateRequest{StartRevision: r.revisionOneIn(2), PrevKv: r.oneIn(2),
		Fragment: r.oneIn(2)}
	request.Key, request.RangeEnd = r.span()
	if request.StartRevision < 0 && r.compacted == 0 {
		request.StartRevision = 0 // etcd answers with its internal compaction revision of -1
	}
	for r.oneIn(4) {
		request.Filters = append(request.Filters, pb.WatchCreateRequest_FilterType(r.Intn(2)))
	}
	if r.oneIn(3) {
		request.WatchId = r.Int63n(8)
	}
	return request
}

func (r *run) createWatch(p *streamPair, request *pb.WatchCreateRequest) {
	if len(p.watches) == watchesMax {
		r.cancelWatch(p)
	}
	r.progress(p) // a watch without a start revision begins where its node is
	r.count(request, nil)
	want, got := p.reference.request(creation(request)), p.tested.request(creation(request))
	harness.Must(want.err)
	if !want.equals(got) {
		r.differ(request, want, got)
	}
	reply := want.response.(*pb.WatchResponse)
	if reply.Canceled {
		r.counts[reply.CancelReason]++
		return
	}
	w := &watch{id: reply.WatchId, request: request, next: request.StartRevision,
		compacted: r.compacted}
	if w.next == 0 {
		w.next = r.revision + 1
	} else if w.next < r.compacted {
		r.counts["watches of compacted revisions"]++
		w.ends = 1
	}
	p.watches = append(p.watches, w)
}

// cancelWatch cancels the oldest watch, and then once more, which has no reply.
func (r *run) cancelWatch(p *streamPair) {
	w := p.watches[0]
	r.compareEvents(p, w)
	r.progress(p) // the reply has the revision of the node
	p.watches = p.watches[1:]
	request := &pb.WatchCancelRequest{WatchId: w.id}
	r.count(request, nil)
	for _, stream := range []*watchStream{p.reference, p.tested, p.reference, p.tested} {
		_ = stream.Send(&pb.WatchRequest{
			RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: request}})
	}
	w.ends++
	r.compareEvents(p, w)
}

// compareEvents waits until both sides have all events of the watch, and compares them.
func (r *run) compareEvents(p *streamPair, w *watch) {
	r.readHistory()
	due := 0
	for _, event := range r.history {
		if w.ends == 0 && w.wants(event) {
			due++
		}
	}
	if w.next <= r.revision {
		w.next = r.revision + 1
	}
	want, err := p.reference.take(w.id, due, w.ends, w.counts)
	harness.Must(err)
	got, err := p.tested.take(w.id, due, w.ends, w.counts)
	r.counts["events"] += due
	for i := 0; i < len(want.events) && i < len(got.events); i++ {
		if !equal(want.events[i], got.events[i]) {
			r.differ(w.request, want.events[i], got.events[i])
			return
		}
	}
	switch {
	case err != nil || len(want.events) != len(got.events):
		r.differ(w.request, fmt.Sprint(len(want.events), " events ", want.ends, want.events),
			fmt.Sprint(len(got.events), " events, error ", err, got.ends, got.events))
	case fmt.Sprint(want.ends) != fmt.Sprint(got.ends):
		r.differ(w.request, want.ends, got.ends)
	case w.request.Fragment && got.oversized && !want.oversized:
		r.differ(w.request, "fragments", "a response that is too large")
	case !w.request.Fragment && got.fragments > 0:
		r.differ(w.request, "no fragments", "fragments")
	case len(got.ends) > 0:
		r.counts["fragments"] += got.fragments
	}
}

// catchUp waits until no watch of either side lags, also if it has no events to show that.
func (r *run) catchUp() {
	for _, p := range r.streams {
		for _, w := range p.watches {
			r.compareEvents(p, w)
		}
		r.progress(p)
	}
	awaitWatchPass(r.reference)
	if harness.OnEtcd {
		awaitWatchPass(r.nodes[0])
	}
}

// awaitWatchPass waits for etcd's next pass over the watches that lag, which comes every 100 ms.
// That pass cancels a watch from a negative revision.
func awaitWatchPass(conn *grpc.ClientConn) {
	s := openWatchStream(conn)
	defer s.close()
	harness.Must(s.request(creation(&pb.WatchCreateRequest{StartRevision: -2})).err)
	// After a compaction at revision 0, the cancellation looks like a progress notification at 0.
	harness.Must(s.await(func() bool {
		w := s.watches[0]
		return w == nil || len(w.ends) > 0 || w.notified
	}))
}

// reopenStreams gives a node and the reference new streams, whose watch ids begin at 0 again.
func (r *run) reopenStreams(node int) {
	if p := r.streams[node]; p != nil {
		for len(p.watches) > 0 {
			r.cancelWatch(p)
		}
		p.reference.close()
		p.tested.close()
	}
	r.streams[node] = &streamPair{reference: openWatchStream(r.reference),
		tested: openWatchStream(r.nodes[node]), node: r.nodes[node]}
}
