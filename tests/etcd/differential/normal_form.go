package main

// What is left out of an answer before it is compared: ids, times, and orders that etcd leaves open.

import (
	"bytes"
	"sort"

	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"go.etcd.io/etcd/mvcc/mvccpb"
)

// etcd's sort is stable up to this many keys.
const stableSortKeysMax = 12

// hideIDs keeps of each id only whether it is set.
func hideIDs(header *pb.ResponseHeader) {
	if header == nil {
		return
	}
	for _, id := range []*uint64{&header.ClusterId, &header.MemberId, &header.RaftTerm} {
		if *id != 0 {
			*id = 1
		}
	}
}

func normalize(request, response message) {
	hideIDs(headerOf(response))
	switch r := response.(type) {
	case *pb.RangeResponse:
		orderTies(request.(*pb.RangeRequest), r)
	case *pb.TxnResponse:
		orderTiesInTxn(request.(*pb.TxnRequest), r)
	case *pb.LeaseGrantResponse:
		if request.(*pb.LeaseGrantRequest).ID == 0 && r.ID > 0 {
			r.ID = 1
		}
	case *pb.LeaseTimeToLiveResponse:
		if r.TTL > 0 && r.TTL <= r.GrantedTTL && r.TTL > r.GrantedTTL-3600 {
			r.TTL = r.GrantedTTL
		}
		sort.Slice(r.Keys, func(i, j int) bool { return bytes.Compare(r.Keys[i], r.Keys[j]) < 0 })
	case *pb.LeaseLeasesResponse:
		sort.Slice(r.Leases, func(i, j int) bool { return r.Leases[i].ID < r.Leases[j].ID })
	}
}

func orderTiesInTxn(request *pb.TxnRequest, response *pb.TxnResponse) {
	ops := request.Failure
	if response.Succeeded {
		ops = request.Success
	}
	for i, answer := range response.Responses {
		if i >= len(ops) {
			return
		}
		if q, a := ops[i].GetRequestRange(), answer.GetResponseRange(); q != nil && a != nil {
			orderTies(q, a)
		}
		if q, a := ops[i].GetRequestTxn(), answer.GetResponseTxn(); q != nil && a != nil {
			orderTiesInTxn(q, a)
		}
	}
}

// sortField returns a pair that has nothing but the field by which it was sorted.
func sortField(target pb.RangeRequest_SortTarget, kv *mvccpb.KeyValue) *mvccpb.KeyValue {
	switch target {
	case pb.RangeRequest_VERSION:
		return &mvccpb.KeyValue{Version: kv.Version}
	case pb.RangeRequest_CREATE:
		return &mvccpb.KeyValue{CreateRevision: kv.CreateRevision}
	case pb.RangeRequest_MOD:
		return &mvccpb.KeyValue{ModRevision: kv.ModRevision}
	}
	return &mvccpb.KeyValue{Value: kv.Value}
}

// orderTies puts keys that tie into key order. Of a tie that the limit may have cut, only the
// sort field is kept.
func orderTies(request *pb.RangeRequest, response *pb.RangeResponse) {
	target, kvs := request.SortTarget, response.Kvs
	if target == pb.RangeRequest_KEY || response.Count <= stableSortKeysMax {
		return
	}
	for start, end := 0, 0; start < len(kvs); start = end {
		field := sortField(target, kvs[start])
		for end < len(kvs) && equal(field, sortField(target, kvs[end])) {
			end++
		}
		tie := kvs[start:end]
		sort.Slice(tie, func(i, j int) bool { return bytes.Compare(tie[i].Key, tie[j].Key) < 0 })
		if end == len(kvs) && response.More {
			for i := range tie {
				tie[i] = field
			}
		}
	}
}
