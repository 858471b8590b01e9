package robustness

// A watcher follows a range over streams to any node, and records all responses.

import (
	"context"
	"fmt"
	"math/rand"
	"sync/atomic"
	"time"

	"../harness"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"google.golang.org/grpc"
)

type watcher struct {
	watch
	next    atomic.Int64 // the revision at which a new stream starts; 0: wherever its node is
	streams int
	err     error // the server has cancelled the watch
}

// run ends with the context. It also gives up a stream after a random time of up to `lifetime`.
func (w *watcher) run(ctx context.Context, conns []*grpc.ClientConn, random *rand.Rand,
	lifetime time.Duration) {
	for ctx.Err() == nil && w.err == nil {
		streamCtx, cancel := context.WithTimeout(ctx, time.Duration(random.Int63n(int64(lifetime))))
		w.follow(streamCtx, conns[random.Intn(len(conns))])
		cancel()
		time.Sleep(time.Duration(random.Intn(200)) * time.Millisecond) // falls behind
	}
}

func (w *watcher) follow(ctx context.Context, conn *grpc.ClientConn) {
	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	if err != nil {
		return
	}
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte(w.key), RangeEnd: []byte(w.end),
			StartRevision: w.next.Load(), PrevKv: true, ProgressNotify: true}}})
	// etcd 3.4.23 answers a progress request ahead of the events.
	if !harness.OnEtcd {
		go requestProgress(stream)
	}
	for resumed := w.streams > 0; ; {
		response, err := stream.Recv()
		switch {
		case err != nil:
			return
		case response.Canceled:
			w.err = fmt.Errorf("the watch of %q is cancelled: %v", w.key, response)
			return
		case response.Created:
			w.streams++
			if w.next.CompareAndSwap(0, response.Header.Revision+1) {
				w.start = response.Header.Revision + 1
			}
			continue
		}
		complete := response.Header.Revision
		w.responses = append(w.responses, watchResponse{response.Events, complete, resumed})
		if count := len(response.Events); count > 0 {
			complete, resumed = response.Events[count-1].Kv.ModRevision, false
		}
		if complete >= w.next.Load() { // a node that lags has older bookmarks
			w.next.Store(complete + 1)
		}
	}
}

func requestProgress(stream pb.Watch_WatchClient) {
	for stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{
		ProgressRequest: &pb.WatchProgressRequest{}}}) == nil {
		time.Sleep(30 * time.Millisecond)
	}
}
