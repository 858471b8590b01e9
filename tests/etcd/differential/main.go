// Sends a seeded sequence of requests to one etcd member and to the nodes of the cluster under
// test, and compares responses, errors and watch events. Both must be new.
package main

import (
	"flag"
	"fmt"
	"math/rand"
	"runtime"
	"runtime/debug"
	"sort"

	"../harness"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"go.etcd.io/etcd/mvcc/mvccpb"
	"google.golang.org/grpc"
)

// The default of both servers.
const requestBytesMax = 1536 << 10

var (
	referenceAddress = flag.String("reference", "", "HOST:PORT of the etcd member")
	seed             = flag.Int64("seed", 1, "of the requests")
	requests         = flag.Int("requests", 10000, "how many to send")
	keyBytesMax      = flag.Int("key-bytes", 4090, "the keyspace's limit on the size of a key")
	differencesMax   = flag.Int("differences", 1, "end after so many")
)

type run struct {
	generator
	reference *grpc.ClientConn
	nodes     []*grpc.ClientConn
	streams   []*streamPair // by node

	historyStream   *watchStream
	history         []*mvccpb.Event // of all keys, from the compaction revision on
	historyRevision int64

	sent, differences int
	counts            map[string]int // of kinds of requests, errors and events
}

// recreatesKey reports whether the revision deletes a key and then writes it. A compaction at that
// revision makes etcd 3.5.16 lose the value, and exit when it is read.
func (r *run) recreatesKey(revision int64) bool {
	deleted := map[string]bool{}
	for _, event := range r.history {
		if event.Kv.ModRevision != revision {
			continue
		}
		if event.Type == mvccpb.PUT && deleted[string(event.Kv.Key)] {
			return true
		}
		deleted[string(event.Kv.Key)] = event.Type == mvccpb.DELETE
	}
	return false
}

func (r *run) compact() {
	// A compaction ends watches that lag, and takes the previous values of their events.
	r.catchUp()
	r.readHistory()
	request := &pb.CompactionRequest{Revision: r.someRevision(), Physical: r.oneIn(4)}
	if r.recreatesKey(request.Revision) || r.both(request).err != nil {
		return
	}
	r.compacted = request.Revision
	for len(r.history) > 0 && r.history[0].Kv.ModRevision < r.compacted {
		r.history = r.history[1:]
	}
	// A node that lags would still accept a watch of the compacted revisions.
	probe := &pb.RangeRequest{Key: []byte("a"), Revision: r.compacted - 1, Serializable: true}
	for _, node := range r.nodes {
		if r.compacted > 1 && !harness.Until(func() bool { return ask(node, probe).err != nil }) {
			r.differ(probe, "compacted", "not compacted")
		}
	}
}

func (r *run) leaseRequest() message {
	switch r.Intn(12) {
	case 0, 1, 2, 3:
		ttls := []int64{100000, 123456, 9000000000, 9000000001} // none ends during a run
		return &pb.LeaseGrantRequest{ID: r.lease(), TTL: ttls[r.Intn(len(ttls))]}
	case 4:
		return &pb.LeaseRevokeRequest{ID: r.lease()}
	case 5:
		return &pb.LeaseLeasesRequest{}
	case 6, 7:
		return &pb.LeaseKeepAliveRequest{ID: r.lease()}
	}
	return &pb.LeaseTimeToLiveRequest{ID: r.lease(), Keys: r.oneIn(2)}
}

// shortLease compares the grant of a lease whose id the server chooses, and whose time it may
// raise to its minimum. The lease has no keys, so that its end takes no revision.
func (r *run) shortLease() {
	request := &pb.LeaseGrantRequest{TTL: r.Int63n(5) - 1}
	r.count(request, nil)
	var answers [2]answer
	for i, conn := range []*grpc.ClientConn{r.reference, r.nodes[r.Intn(len(r.nodes))]} {
		response, err := call(conn, request)
		if answers[i] = (answer{response, err}); err == nil {
			_, _ = call(conn, &pb.LeaseRevokeRequest{ID: response.(*pb.LeaseGrantResponse).ID})
			normalize(request, response)
		}
	}
	if !answers[0].equals(answers[1]) {
		r.differ(request, answers[0], answers[1])
	}
}

// largeValues makes a request that is too large, and a revision that is sent in fragments.
func (r *run) largeValues() {
	start, end := []byte("large/"), []byte("large0")
	r.createWatch(r.streams[r.Intn(len(r.streams))],
		&pb.WatchCreateRequest{Key: start, RangeEnd: end, PrevKv: true, Fragment: !r.oneIn(4)})
	for i, size := range []int{800 << 10, 800 << 10, 800 << 10, requestBytesMax + 1} {
		r.both(&pb.PutRequest{Key: []byte(fmt.Sprint("large/", i)), Value: make([]byte, size)})
	}
	r.both(&pb.DeleteRangeRequest{Key: start, RangeEnd: end})
}

func (r *run) step() {
	node := r.Intn(len(r.nodes))
	switch kind := r.Intn(10000); {
	case kind < 1 || r.counts["large"] == 0 && r.sent > 2000:
		r.counts["large"]++
		r.largeValues()
	case kind < 5:
		r.reopenStreams(node)
	case kind < 15:
		r.shortLease()
	case kind < 40:
		r.compact()
	case kind < 140:
		r.createWatch(r.streams[node], r.watchRequest())
	case kind < 900:
		r.both(r.leaseRequest())
	case kind < 1400:
		r.both(r.deleteRange())
	case kind < 3900:
		r.both(r.put())
	case kind < 6700:
		r.both(r.txn())
	default:
		r.both(r.rangeRequest())
	}
}

func main() {
	flag.Parse()
	runtime.GOMAXPROCS(1) // requests go one after the other: more threads only spin
	debug.SetGCPercent(800)
	r := &run{generator: generator{Rand: rand.New(rand.NewSource(*seed)), revision: 1},
		reference: harness.Dial(*referenceAddress), nodes: harness.DialAll(),
		historyRevision: 1, counts: map[string]int{}}
	r.historyStream = openWatchStream(r.reference)
	harness.Must(r.historyStream.request(
		creation(&pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}})).err)
	r.streams = make([]*streamPair, len(r.nodes))
	for node := range r.nodes {
		r.reopenStreams(node)
	}
	for r.sent < *requests {
		r.step()
	}
	for node := range r.nodes {
		r.reopenStreams(node)
	}
	if r.differences > 0 {
		r.fail()
	}
	var lines []string
	for name, count := range r.counts {
		lines = append(lines, fmt.Sprintf("%s %d", name, count))
	}
	sort.Strings(lines)
	fmt.Printf("seed %d: %d requests, %d revisions: %q\n", *seed, r.sent, r.revision, lines)
}
