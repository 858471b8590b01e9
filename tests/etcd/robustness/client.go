package robustness

// A client sends one random request at a time to any node, never twice, and records it.

import (
	"context"
	"fmt"
	"math/rand"
	"time"

	"../harness"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const keyCount = 8

var began = time.Now()

func keyOf(n int) []byte { return []byte(fmt.Sprint("key/", n)) }

func txnOf(requests ...interface{}) *pb.TxnRequest {
	txn := &pb.TxnRequest{}
	for _, request := range requests {
		txn.Success = append(txn.Success, harness.Op(request))
	}
	return txn
}

type client struct {
	*rand.Rand
	name  string
	conns []*grpc.ClientConn

	operations   []operation
	unexpected   []error          // errors that no fault explains
	modRevisions map[string]int64 // as last read
	revision     int64            // the newest seen
	lease        int64            // 0: none
}

func (c *client) put(key []byte) *pb.PutRequest {
	return &pb.PutRequest{Key: key, Value: []byte(fmt.Sprint(c.name, "-", len(c.operations)))}
}

func (c *client) step() {
	n := c.Intn(keyCount)
	key, other := keyOf(n), keyOf((n+1+c.Intn(keyCount-1))%keyCount)
	list := &pb.RangeRequest{Key: []byte("key/"), RangeEnd: []byte("key0")}
	switch kind := c.Intn(20); {
	case kind < 4:
		c.send(c.put(key))
	case kind < 7:
		c.send(&pb.RangeRequest{Key: key})
	case kind < 10:
		list.Serializable = kind == 7
		c.send(list)
	case kind < 11:
		list.Revision = c.revision - c.Int63n(c.revision)/10
		c.send(list)
	case kind < 14:
		c.send(harness.IfUnchanged(key, c.modRevisions[string(key)], c.put(key)))
	case kind < 15:
		c.send(harness.IfUnchanged(key, c.modRevisions[string(key)], &pb.DeleteRangeRequest{Key: key}))
	case kind < 16:
		c.send(&pb.DeleteRangeRequest{Key: key})
	case kind < 18:
		c.send(txnOf(list, c.put(key), c.put(other)))
	case kind < 19:
		c.send(txnOf(&pb.DeleteRangeRequest{Key: keyOf(4), RangeEnd: keyOf(keyCount)}, c.put(keyOf(0))))
	case c.lease != 0:
		c.send(&pb.LeaseRevokeRequest{ID: c.lease})
		c.lease = 0
	default:
		c.putWithLease(key, other)
	}
}

func (c *client) putWithLease(keys ...[]byte) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	lease, err := pb.NewLeaseClient(c.conns[c.Intn(len(c.conns))]).LeaseGrant(ctx,
		&pb.LeaseGrantRequest{TTL: 100000})
	if err == nil {
		c.lease = lease.ID
		first, second := c.put(keys[0]), c.put(keys[1])
		first.Lease, second.Lease = c.lease, c.lease
		c.send(txnOf(first, second))
	}
}

func (c *client) send(request interface{}) {
	// Some requests outlast an election or a pause, and so see how the server repeats them.
	patience := 300 * time.Millisecond
	if c.Intn(4) == 0 {
		patience = 5 * time.Second
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	op := operation{start: time.Since(began)}
	header, err := op.call(ctx, c.conns[c.Intn(len(c.conns))], request)
	op.end, op.revision = time.Since(began), header.GetRevision()
	c.operations = append(c.operations, op)
	switch status.Code(err) {
	case codes.OK:
		c.revision = op.revision
		for _, kv := range op.result.read {
			c.modRevisions[string(kv.Key)] = kv.ModRevision
		}
	case codes.Unavailable, codes.DeadlineExceeded, codes.Unknown, codes.Canceled:
		time.Sleep(20 * time.Millisecond)
	default:
		c.unexpected = append(c.unexpected, fmt.Errorf("%v: %w", request, err))
	}
}

// call sends the request, and fills in the operation's equivalent transaction and its result.
func (op *operation) call(ctx context.Context, conn *grpc.ClientConn, request interface{}) (
	*pb.ResponseHeader, error) {
	kv := pb.NewKVClient(conn)
	switch r := request.(type) {
	case *pb.RangeRequest:
		response, err := kv.Range(ctx, r)
		op.txn, op.stale = txnOf(r), r.Serializable
		op.result = result{succeeded: true, read: response.GetKvs()}
		return response.GetHeader(), err
	case *pb.PutRequest:
		response, err := kv.Put(ctx, r)
		op.txn, op.result.succeeded = txnOf(r), true
		return response.GetHeader(), err
	case *pb.DeleteRangeRequest:
		response, err := kv.DeleteRange(ctx, r)
		op.txn, op.result = txnOf(r), result{succeeded: true, deleted: response.GetDeleted()}
		return response.GetHeader(), err
	case *pb.LeaseRevokeRequest:
		response, err := pb.NewLeaseClient(conn).LeaseRevoke(ctx, r)
		op.revoke = r.ID
		return response.GetHeader(), err
	}
	op.txn = request.(*pb.TxnRequest)
	response, err := kv.Txn(ctx, op.txn)
	op.result.succeeded = response.GetSucceeded()
	for _, part := range response.GetResponses() {
		op.result.read = append(op.result.read, part.GetResponseRange().GetKvs()...)
		op.result.deleted += part.GetResponseDeleteRange().GetDeleted()
	}
	return response.GetHeader(), err
}
