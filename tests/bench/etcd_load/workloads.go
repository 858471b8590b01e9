package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand"
	"sync/atomic"
	"time"

	"../../etcd/harness"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"google.golang.org/grpc"
)

var background = context.Background()

func must[T any](value T, err error) T {
	harness.Must(err)
	return value
}

// randomValue cannot be compressed.
func randomValue(random *rand.Rand) []byte {
	value := make([]byte, *valueBytes+8)
	for i := 0; i < *valueBytes; i += 8 {
		binary.LittleEndian.PutUint64(value[i:], random.Uint64())
	}
	return value[:*valueBytes]
}

// put writes keys that it draws uniformly from -keys keys.
func put(m *measurement) {
	m.start()
	together(*inFlight, func(i int, conn *grpc.ClientConn) {
		kv, random := pb.NewKVClient(conn), rand.New(rand.NewSource(int64(i)))
		for m.running() {
			request := &pb.PutRequest{Key: []byte(fmt.Sprintf("bench/%012d", random.Intn(*keys))),
				Value: randomValue(random)}
			began := time.Now()
			must(kv.Put(background, request))
			m.add(began)
		}
	})
}

// update has each caller rewrite 100 keys of its own in turn, if their mod revisions are as it knows.
func update(m *measurement) {
	m.start()
	together(*inFlight, func(i int, conn *grpc.ClientConn) {
		kv, random := pb.NewKVClient(conn), rand.New(rand.NewSource(int64(i)))
		var revisions [100]int64
		for n := 0; m.running(); n = (n + 1) % len(revisions) {
			key := []byte(fmt.Sprintf("/registry/leases/%d/%d/%d", m.began.UnixNano(), i, n))
			request := harness.IfUnchanged(key, revisions[n],
				&pb.PutRequest{Key: key, Value: randomValue(random)})
			began := time.Now()
			response := must(kv.Txn(background, request))
			m.add(began)
			if !response.Succeeded {
				panic(fmt.Sprintf("%s has another writer", key))
			}
			revisions[n] = response.Header.Revision
		}
	})
}

// A change is a put on its way to all watches.
type change struct {
	began   time.Time
	missing atomic.Int64
	told    chan struct{}
}

// watch counts events. The watches share 20 streams and have the same prefix. Each writer puts
// again when all watches have its last put.
func watch(m *measurement) {
	const streams = 20
	changes := make([]atomic.Pointer[change], *inFlight)
	together(streams, func(i int, conn *grpc.ClientConn) {
		stream := must(pb.NewWatchClient(conn).Watch(background))
		for n := i; n < *watchers; n += streams {
			harness.Must(stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
				CreateRequest: &pb.WatchCreateRequest{Key: []byte("/watched/"),
					RangeEnd: []byte("/watched0")}}}))
			must(stream.Recv())
		}
		go func() {
			for {
				for _, event := range must(stream.Recv()).Events {
					c := changes[event.Kv.Key[len("/watched/")]].Load()
					if m.add(c.began); c.missing.Add(-1) == 0 {
						close(c.told)
					}
				}
			}
		}()
	})
	m.start()
	together(*inFlight, func(i int, conn *grpc.ClientConn) {
		put := &pb.PutRequest{Key: append([]byte("/watched/"), byte(i)),
			Value: randomValue(rand.New(rand.NewSource(int64(i))))}
		for m.running() {
			c := &change{began: time.Now(), told: make(chan struct{})}
			c.missing.Store(int64(*watchers))
			changes[i].Store(c)
			must(pb.NewKVClient(conn).Put(background, put))
			<-c.told
		}
	})
}

const namespaceKeys = 10000

func namespace(n int) string { return fmt.Sprintf("/registry/pods/%05d/", n) }

// fill writes namespaces of 10,000 objects, 10 objects a transaction. Transactions go to the
// namespaces in turn, so that a namespace is not written in one piece.
func fill(m *measurement) {
	namespaces := *keys / namespaceKeys
	var next atomic.Int64
	m.start()
	together(*inFlight, func(i int, conn *grpc.ClientConn) {
		random := rand.New(rand.NewSource(int64(i)))
		for n := int(next.Add(1)) - 1; n < namespaces*namespaceKeys/10; n = int(next.Add(1)) - 1 {
			request := &pb.TxnRequest{}
			for k := 0; k < 10; k++ {
				key := fmt.Sprintf("%s%03d%d", namespace(n%namespaces), n/namespaces, k)
				request.Success = append(request.Success,
					harness.Op(&pb.PutRequest{Key: []byte(key), Value: randomValue(random)}))
			}
			began := time.Now()
			// A server under this load may let a request time out. A put can be repeated.
			var err error
			if !harness.Until(func() bool {
				_, err = pb.NewKVClient(conn).Txn(background, request)
				return err == nil
			}) {
				panic(err)
			}
			m.add(began)
		}
	})
}

// list reads one namespace after the other, in pages of 500 at the revision of the first page.
func list(m *measurement) {
	kv := pb.NewKVClient(conns[0])
	m.start()
	for n := 0; n == 0 || m.running(); n++ {
		prefix, began, count := namespace(n*7%(*keys/namespaceKeys)), time.Now(), 0
		request := &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(prefix + "\xff"), Limit: 500}
		for more := true; more; {
			page := must(kv.Range(background, request))
			if request.Revision == 0 {
				request.Revision = page.Header.Revision
			}
			count, more = count+len(page.Kvs), page.More
			request.Key = append(page.Kvs[len(page.Kvs)-1].Key, 0)
		}
		if m.add(began); count != namespaceKeys {
			panic(fmt.Sprint(prefix, " has ", count, " objects"))
		}
	}
}
