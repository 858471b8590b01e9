package main

// Sends one request to both sides, and reports answers that differ.

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"reflect"
	"strings"

	"../harness"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
)

type message interface {
	Marshal() ([]byte, error)
	String() string
}

func equal(a, b message) bool {
	x, _ := a.Marshal()
	y, _ := b.Marshal()
	return bytes.Equal(x, y)
}

func headerOf(response message) *pb.ResponseHeader {
	return response.(interface{ GetHeader() *pb.ResponseHeader }).GetHeader()
}

// An answer is a response in normal form, or an error.
type answer struct {
	response message
	err      error
}

func (a answer) equals(b answer) bool {
	if a.err != nil || b.err != nil {
		return a.err != nil && b.err != nil && a.err.Error() == b.err.Error()
	}
	return equal(a.response, b.response)
}

func (a answer) String() string {
	if a.err != nil {
		return a.err.Error()
	}
	return a.response.String()
}

func call(conn *grpc.ClientConn, request message) (response message, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
	defer cancel()
	kv, lease := pb.NewKVClient(conn), pb.NewLeaseClient(conn)
	switch r := request.(type) {
	case *pb.RangeRequest:
		return kv.Range(ctx, r)
	case *pb.PutRequest:
		return kv.Put(ctx, r)
	case *pb.DeleteRangeRequest:
		return kv.DeleteRange(ctx, r)
	case *pb.TxnRequest:
		return kv.Txn(ctx, r)
	case *pb.CompactionRequest:
		return kv.Compact(ctx, r)
	case *pb.LeaseGrantRequest:
		return lease.LeaseGrant(ctx, r)
	case *pb.LeaseRevokeRequest:
		return lease.LeaseRevoke(ctx, r)
	case *pb.LeaseTimeToLiveRequest:
		return lease.LeaseTimeToLive(ctx, r)
	case *pb.LeaseLeasesRequest:
		return lease.LeaseLeases(ctx, r)
	}
	stream, err := lease.LeaseKeepAlive(ctx)
	if err != nil {
		return nil, err
	}
	_ = stream.Send(request.(*pb.LeaseKeepAliveRequest)) // Recv returns the stream's error
	return stream.Recv()
}

func ask(conn *grpc.ClientConn, request message) answer {
	response, err := call(conn, request)
	if err == nil {
		normalize(request, response)
	}
	return answer{response, err}
}

// mayBeStale tells whether etcd lets a member that lags answer the request from its own state.
func mayBeStale(request message) bool {
	switch r := request.(type) {
	case *pb.RangeRequest:
		return r.Serializable
	case *pb.TxnRequest:
		for _, op := range append(r.Success[:len(r.Success):len(r.Success)], r.Failure...) {
			if !op.GetRequestRange().GetSerializable() {
				return false
			}
		}
		return true
	case *pb.LeaseTimeToLiveRequest, *pb.LeaseLeasesRequest, *pb.LeaseKeepAliveRequest:
		return true
	}
	return false
}

// both sends the request to the reference and to any node, and returns the reference's answer.
func (r *run) both(request message) answer {
	node := r.nodes[r.Intn(len(r.nodes))]
	fromReference := make(chan answer, 1)
	go func() { fromReference <- ask(r.reference, request) }()
	got := ask(node, request)
	want := <-fromReference
	if !want.equals(got) && mayBeStale(request) {
		r.counts["repeated at a node that lagged"]++
		harness.Until(func() bool { got = ask(node, request); return want.equals(got) })
	}
	r.count(request, want.err)
	if !want.equals(got) {
		r.differ(request, want, got)
	}
	if want.err == nil {
		r.revision = headerOf(want.response).Revision
	}
	return want
}

func (r *run) count(request message, err error) {
	r.sent++
	r.counts[reflect.TypeOf(request).Elem().Name()]++
	if err != nil {
		r.counts[status.Convert(err).Message()]++
	}
}

func shorten(value interface{}) string {
	text := strings.ReplaceAll(fmt.Sprint(value), strings.Repeat("k", *keyBytesMax-1), "k...")
	if len(text) > 3000 {
		return text[:3000] + "..."
	}
	return text
}

func (r *run) differ(request message, want, got interface{}) {
	fmt.Printf("seed %d, request %d, after revision %d, compacted %d\n  %T %s\n  etcd: %s\n"+
		"  kvd:  %s\n", *seed, r.sent, r.revision, r.compacted, request, shorten(request),
		shorten(want), shorten(got))
	if r.differences++; r.differences >= *differencesMax {
		r.fail()
	}
}

func (r *run) fail() {
	fmt.Printf("to repeat: tests/etcd/run.sh differential --keyspaces 1 --first %d --requests %d\n", *seed, r.sent)
	os.Exit(1)
}
