package robustness

import (
	"context"
	"flag"
	"fmt"
	"math/rand"
	"sync"
	"testing"
	"time"

	"../harness"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"go.etcd.io/etcd/mvcc/mvccpb"
	"google.golang.org/grpc"
)

var (
	seed   = flag.Int64("seed", 1, "of requests and faults")
	rounds = flag.Int("rounds", 1, "each has every kind of fault once; 0: another program causes them")
)

// A crew is goroutines that are stopped together.
type crew struct {
	ctx    context.Context
	cancel func()
	done   sync.WaitGroup
}

func newCrew() *crew {
	c := &crew{}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

func (c *crew) start(work func(context.Context)) {
	c.done.Add(1)
	go func() { defer c.done.Done(); work(c.ctx) }()
}

func (c *crew) stop() { c.cancel(); c.done.Wait() }

func startClients(crew *crew, conns []*grpc.ClientConn, random *rand.Rand) (clients []*client) {
	for i := 0; i < 8; i++ {
		c := &client{Rand: rand.New(rand.NewSource(random.Int63())), name: fmt.Sprint(i),
			conns: conns, modRevisions: map[string]int64{}, revision: 1}
		clients = append(clients, c)
		crew.start(func(ctx context.Context) {
			for ctx.Err() == nil {
				c.step()
				time.Sleep(time.Duration(c.Intn(8000)) * time.Microsecond) // leaves CPU time to others
			}
		})
	}
	return clients
}

func startWatchers(crew *crew, conns []*grpc.ClientConn, random *rand.Rand) (watchers []*watcher) {
	for i, what := range []watch{{key: "key/", end: "key0", start: 1}, {key: "key/", end: "key0"},
		{key: "key/2", end: "key/6", start: 50}, {key: "key/7", start: 1}, {key: "key/5", end: "\x00"}} {
		w, own := &watcher{watch: what}, rand.New(rand.NewSource(random.Int63()))
		w.next.Store(w.start)
		lifetime := []time.Duration{2 * time.Second, 20 * time.Second}[i%2]
		watchers = append(watchers, w)
		crew.start(func(ctx context.Context) { w.run(ctx, conns, own, lifetime) })
	}
	return watchers
}

// finish writes all keys until each watcher has seen such a write, and returns its revision.
// Requests that have failed may still take effect later.
func finish(t *testing.T, c *client, watchers []*watcher) (last int64) {
	if !harness.Until(func() bool {
		var puts []interface{}
		for n := 0; n < keyCount; n++ {
			puts = append(puts, c.put(keyOf(n)))
		}
		c.send(txnOf(puts...))
		last = c.operations[len(c.operations)-1].revision
		for _, w := range watchers {
			if w.next.Load() == 0 || w.start > last {
				return false
			}
		}
		return last != 0
	}) {
		t.Fatal("no write succeeds after the faults")
	}
	for _, w := range watchers {
		if !harness.Until(func() bool { return w.next.Load() > last }) {
			t.Errorf("the watch of %q stays before revision %d of %d", w.key, w.next.Load(), last)
		}
	}
	return last
}

// readEvents returns a node's events of all keys up to a revision.
func readEvents(t *testing.T, conn *grpc.ClientConn, last int64) (events []*mvccpb.Event) {
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
	defer cancel()
	stream, err := pb.NewWatchClient(conn).Watch(ctx, grpc.WaitForReady(true))
	harness.Must(err)
	harness.Must(stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: 1,
			PrevKv: true}}}))
	for len(events) == 0 || events[len(events)-1].Kv.ModRevision < last {
		response, err := stream.Recv()
		if err != nil {
			t.Fatalf("the history ends after %d events: %v", len(events), err)
		}
		events = append(events, response.Events...)
	}
	return upTo(events, last)
}

func upTo(events []*mvccpb.Event, last int64) []*mvccpb.Event {
	for len(events) > 0 && events[len(events)-1].Kv.ModRevision > last {
		events = events[:len(events)-1]
	}
	return events
}

func TestUnderFaults(t *testing.T) {
	random, conns := rand.New(rand.NewSource(*seed)), harness.DialAll()
	writing, watching := newCrew(), newCrew()
	clients, watchers := startClients(writing, conns, random), startWatchers(watching, conns, random)
	for i := 0; i < *rounds; i++ {
		(&nemesis{random, conns}).round()
	}
	if *rounds == 0 {
		harness.Do("await", 0)
	}
	writing.stop()
	last := finish(t, clients[0], watchers)
	watching.stop()

	h := &history{events: readEvents(t, conns[0], last)}
	for node := 1; node < len(conns); node++ {
		if !sameList(h.events, readEvents(t, conns[node], last), sameEvent) {
			t.Errorf("nodes 0 and %d have different histories", node)
		}
	}
	counts := map[string]int{}
	for _, c := range clients {
		h.operations = append(h.operations, c.operations...)
		for _, err := range c.unexpected {
			t.Error(err)
		}
	}
	for _, w := range watchers {
		if w.err != nil {
			t.Error(w.err)
		}
		counts["streams"] += w.streams
		h.watches = append(h.watches, w.watch.upTo(last))
	}
	if v := h.check(); v != nil {
		t.Errorf("seed %d breaks the promise %q: %s", *seed, v.promise, v.detail)
	}
	t.Logf("seed %d: %d faults, %d revisions, %v", *seed, *rounds*len(faults), last, h.count(counts))
}

// upTo leaves out the events after a revision.
func (w watch) upTo(last int64) watch {
	var kept []watchResponse
	for _, response := range w.responses {
		if events := upTo(response.events, last); len(events) > 0 || len(response.events) == 0 {
			kept = append(kept, watchResponse{events, response.revision, response.resumed})
		}
	}
	w.responses = kept
	return w
}

func (h *history) count(counts map[string]int) map[string]int {
	for _, op := range h.operations {
		if counts["operations"]++; op.revision == 0 {
			counts["failed"]++
		}
	}
	for _, w := range h.watches {
		for _, response := range w.responses {
			if counts["events"] += len(response.events); len(response.events) == 0 {
				counts["bookmarks"]++
			}
		}
	}
	return counts
}
