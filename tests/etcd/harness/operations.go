package harness

import pb "go.etcd.io/etcd/etcdserver/etcdserverpb"

// Op wraps a range, put, delete or transaction request as an operation of a transaction.
func Op(request interface{}) *pb.RequestOp {
	switch r := request.(type) {
	case *pb.RangeRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
	case *pb.PutRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
	case *pb.DeleteRangeRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}
	}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: request.(*pb.TxnRequest)}}
}

// IfUnchanged is Kubernetes' optimistic update: it runs the write if the key has the given mod
// revision (0: the key does not exist), and else reads the key.
func IfUnchanged(key []byte, modRevision int64, write interface{}) *pb.TxnRequest {
	return &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: key, Target: pb.Compare_MOD,
			TargetUnion: &pb.Compare_ModRevision{ModRevision: modRevision}}},
		Success: []*pb.RequestOp{Op(write)},
		Failure: []*pb.RequestOp{Op(&pb.RangeRequest{Key: key})},
	}
}
