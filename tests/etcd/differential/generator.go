package main

// Random requests. They depend on the seed and on the reference's revisions alone.

import (
	"bytes"
	"math/rand"
	"strings"

	"../harness"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
)

// Few keys, so that requests meet. Some are prefixes of others, or lie at the ends of the order.
var keys = []string{"\x00", "\x00\x00", "\x01", "/", "/a", "/a/", "/a/1", "/a/2", "/a/3", "/a0",
	"/b", "/b/1", "/b/2", "a", "a\x00", "a\x00\x00", "a\x00\x01", "a\x01", "a\xff", "a\xff\xff", "b",
	"ключ", "\xfe", "\xff", "\xff\xff"}

var leaseIDs = []int64{1, 2, 3, 255, 256, 1 << 40, 1<<63 - 1, -7}

type generator struct {
	*rand.Rand
	revision  int64 // the newest
	compacted int64 // 0 before the first compaction
}

func (g *generator) oneIn(n int) bool { return g.Intn(n) == 0 }

func (g *generator) key() []byte {
	switch {
	case g.oneIn(300):
		return nil
	case g.oneIn(1000):
		return []byte(strings.Repeat("k", *keyBytesMax))
	}
	return []byte(keys[g.Intn(len(keys))])
}

// span returns a key and a range end: of one key, a prefix, all from a key on, or any two keys.
func (g *generator) span() (key, end []byte) {
	key = g.key()
	switch g.Intn(8) {
	case 0, 1:
		if last := len(key) - 1; last >= 0 && key[last] != 0xff {
			end = append(append(end, key[:last]...), key[last]+1)
		}
	case 2:
		end = []byte{0}
	case 3, 4:
		if end = g.key(); bytes.Compare(key, end) > 0 && !g.oneIn(8) {
			key, end = end, key
		}
	}
	return key, end
}

func (g *generator) value() []byte {
	size := g.Intn(3)
	if g.oneIn(50) {
		size = g.Intn(3000)
	}
	value := make([]byte, size)
	for i := range value {
		value[i] = "\x00ab\xff"[g.Intn(4)]
	}
	return value
}

func (g *generator) lease() int64 { return leaseIDs[g.Intn(len(leaseIDs))] }

// someRevision is mostly recent. It may be compacted, in the future or negative.
func (g *generator) someRevision() int64 {
	switch g.Intn(12) {
	case 0:
		return g.compacted + g.Int63n(3) - 1
	case 1:
		return g.revision + g.Int63n(3)
	case 2:
		return g.Int63n(g.revision+3) - 2
	case 3, 4, 5:
		return g.compacted + g.Int63n(g.revision-g.compacted+1)
	}
	if recent := g.revision - g.Int63n(30); recent > 0 {
		return recent
	}
	return 1
}

func (g *generator) revisionOneIn(n int) int64 {
	if g.oneIn(n) {
		return g.someRevision()
	}
	return 0
}

func (g *generator) rangeRequest() *pb.RangeRequest {
	r := &pb.RangeRequest{Revision: g.revisionOneIn(3), Serializable: g.oneIn(8),
		KeysOnly: g.oneIn(6), CountOnly: g.oneIn(10),
		MinModRevision: g.revisionOneIn(12), MaxModRevision: g.revisionOneIn(12),
		MinCreateRevision: g.revisionOneIn(12), MaxCreateRevision: g.revisionOneIn(12)}
	r.Key, r.RangeEnd = g.span()
	if g.oneIn(3) {
		r.Limit = g.Int63n(8) - 1
	}
	if g.oneIn(3) {
		r.SortOrder = pb.RangeRequest_SortOrder(g.Intn(3))
		r.SortTarget = pb.RangeRequest_SortTarget(g.Intn(5))
	}
	return r
}

func (g *generator) put() *pb.PutRequest {
	r := &pb.PutRequest{Key: g.key(), PrevKv: g.oneIn(3), IgnoreValue: g.oneIn(20),
		IgnoreLease: g.oneIn(20)}
	if !r.IgnoreValue || g.oneIn(8) {
		r.Value = g.value()
	}
	if g.oneIn(6) {
		r.Lease = g.lease()
	}
	return r
}

func (g *generator) deleteRange() *pb.DeleteRangeRequest {
	r := &pb.DeleteRangeRequest{Key: g.key(), PrevKv: g.oneIn(2)}
	if g.oneIn(3) {
		r.Key, r.RangeEnd = g.span()
	}
	return r
}

func (g *generator) compare() *pb.Compare {
	c := &pb.Compare{Key: g.key(), Result: pb.Compare_CompareResult(g.Intn(4)),
		Target: pb.Compare_CompareTarget(g.Intn(5))}
	if g.oneIn(3) {
		c.Key, c.RangeEnd = g.span()
	}
	operand := c.Target
	if g.oneIn(20) {
		operand = pb.Compare_CompareTarget(g.Intn(6)) // of another target, or none
	}
	switch operand {
	case pb.Compare_VERSION:
		c.TargetUnion = &pb.Compare_Version{Version: g.Int63n(5) - 1}
	case pb.Compare_CREATE:
		c.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: g.revisionOneIn(2)}
	case pb.Compare_MOD:
		c.TargetUnion = &pb.Compare_ModRevision{ModRevision: g.revisionOneIn(2)}
	case pb.Compare_VALUE:
		c.TargetUnion = &pb.Compare_Value{Value: g.value()}
	case pb.Compare_LEASE:
		c.TargetUnion = &pb.Compare_Lease{Lease: g.lease() * g.Int63n(2)}
	}
	return c
}

func (g *generator) operations(depth int) (ops []*pb.RequestOp) {
	if g.oneIn(400) { // about the limit of 128, which nested transactions share with their parents
		for n := 124 + g.Intn(7); n > 0; n-- {
			ops = append(ops, harness.Op(&pb.RangeRequest{Key: []byte("a"), CountOnly: true}))
		}
	}
	for n := g.Intn(4); n > 0; n-- {
		switch kind := g.Intn(200); {
		case kind == 0:
			ops = append(ops, &pb.RequestOp{})
		case kind < 65:
			ops = append(ops, harness.Op(g.rangeRequest()))
		case kind < 90:
			ops = append(ops, harness.Op(g.deleteRange()))
		case kind < 120 && depth < 3:
			ops = append(ops, harness.Op(g.nestedTxn(depth+1)))
		default:
			ops = append(ops, harness.Op(g.put()))
		}
	}
	return ops
}

func (g *generator) nestedTxn(depth int) *pb.TxnRequest {
	r := &pb.TxnRequest{Success: g.operations(depth), Failure: g.operations(depth)}
	for n := g.Intn(3); n > 0; n-- {
		r.Compare = append(r.Compare, g.compare())
	}
	return r
}

func (g *generator) txn() *pb.TxnRequest {
	r := g.nestedTxn(0)
	// etcd 3.4 admits a put beside a delete without an upper end that covers its key. It panics
	// if that put then wants the value or the lease of the deleted key.
	endless := false
	visit(r, func(op *pb.RequestOp) {
		endless = endless || string(op.GetRequestDeleteRange().GetRangeEnd()) == "\x00"
	})
	visit(r, func(op *pb.RequestOp) {
		if put := op.GetRequestPut(); put != nil && endless {
			put.IgnoreValue, put.IgnoreLease = false, false
		}
	})
	return r
}

// visit calls f for each operation of both branches, nested ones too.
func visit(r *pb.TxnRequest, f func(*pb.RequestOp)) {
	for _, branch := range [][]*pb.RequestOp{r.Success, r.Failure} {
		for _, op := range branch {
			f(op)
			if nested := op.GetRequestTxn(); nested != nil {
				visit(nested, f)
			}
		}
	}
}
