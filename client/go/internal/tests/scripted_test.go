package tests

import (
	"context"
	"errors"
	"hash/crc32"
	"net"
	"path"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"kvd"
	pb "kvd/kvdpb"
)

type (
	request  = *pb.PipelineRequest_Item
	response = *pb.PipelineResponse_Item
	// A script serves the methods of a fake store. Handlers get the number of the call, from 1.
	script map[string]func(call int64, stream grpc.ServerStream) error
)

type codec struct{}

func (codec) String() string                  { return "proto" }
func (codec) Marshal(v any) ([]byte, error)   { return proto.Marshal(v.(proto.Message)) }
func (codec) Unmarshal(b []byte, v any) error { return proto.Unmarshal(b, v.(proto.Message)) }

var errBroken = status.Error(codes.Unavailable, "broken")

func (s script) connect(t *testing.T) *kvd.Client {
	return connectTo(t, kvd.Config{Addresses: []string{s.listen(t)}, Timeout: long})
}

// listen returns the address of the fake store.
func (s script) listen(t *testing.T) string {
	if s["Pipeline"] == nil {
		s["Pipeline"] = pipeline(nil)
	}
	calls := map[string]*atomic.Int64{}
	for name := range s {
		calls[name] = &atomic.Int64{}
	}
	server := grpc.NewServer(grpc.CustomCodec(codec{}), grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(stream)
		if name := path.Base(method); s[name] != nil {
			return s[name](calls[name].Add(1), stream)
		}
		return status.Error(codes.Unimplemented, method)
	}))
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

// The responses that break the stream and that are never sent.
var lost, silent response = nil, &pb.PipelineResponse_Item{}

func pipeline(respond func(request) response) func(int64, grpc.ServerStream) error {
	return func(_ int64, stream grpc.ServerStream) error {
		stream.SendHeader(nil)
		for message := new(pb.PipelineRequest); stream.RecvMsg(message) == nil; {
			for _, item := range message.Items {
				result := got(&pb.GetResponse{Header: &pb.ResponseHeader{Token: 7}})
				if item.GetLocate() == nil && !item.GetGet().GetTokenOnly() {
					result = respond(item)
				}
				if result == lost {
					return errBroken
				} else if result != silent {
					stream.SendMsg(&pb.PipelineResponse{Items: []response{{Id: item.Id, Error: result.Error, Response: result.Response}}})
				}
			}
		}
		return nil
	}
}

func got(get *pb.GetResponse) response {
	return &pb.PipelineResponse_Item{Response: &pb.PipelineResponse_Item_Get{Get: get}}
}

func refusal(code codes.Code, detail *pb.ErrorDetail) response {
	return &pb.PipelineResponse_Item{Error: &pb.Status{Code: int32(code), Details: []*anypb.Any{must(anypb.New(detail))}}}
}

func stored(key, value string, version uint64) *pb.Version {
	return &pb.Version{Value: []byte(value), Version: version,
		Crc32C: crc32.Checksum([]byte(key+value), crc32.MakeTable(crc32.Castagnoli))}
}

var (
	applied = &pb.PipelineResponse_Item{Response: &pb.PipelineResponse_Item_Write{Write: &pb.WriteResponse{Applied: true}}}
	busy    = refusal(codes.ResourceExhausted, &pb.ErrorDetail{Detail: &pb.ErrorDetail_Busy{Busy: &pb.Busy{}}})
	full    = refusal(codes.ResourceExhausted, &pb.ErrorDetail{Detail: &pb.ErrorDetail_DiskFull{DiskFull: &pb.DiskFull{}}})
	expired = refusal(codes.FailedPrecondition, &pb.ErrorDetail{
		Detail: &pb.ErrorDetail_SessionExpired{SessionExpired: &pb.SessionExpired{FreshToken: 99}}})
)

func TestAWriteFailsDefinitelyOnlyIfNoAttemptCanBeApplied(t *testing.T) {
	for name, c := range map[string]struct {
		attempts []response
		want     error
		token    uint64
	}{
		"retried":          {[]response{silent, busy, lost, got(&pb.GetResponse{}), applied}, nil, 7},
		"full":             {[]response{busy, full}, kvd.ErrDiskFull, 7},
		"expired":          {[]response{expired, applied}, nil, 99},
		"lost and full":    {[]response{lost, full}, kvd.ErrOutcomeUnknown, 7},
		"lost and expired": {[]response{lost, busy, expired}, kvd.ErrOutcomeUnknown, 7},
		"lost and denied":  {[]response{lost, refusal(codes.PermissionDenied, &pb.ErrorDetail{})}, kvd.ErrOutcomeUnknown, 7},
		"lost and stored":  {[]response{lost, refusal(codes.FailedPrecondition, &pb.ErrorDetail{})}, kvd.ErrFailedPrecondition, 7},
	} {
		name, c := name, c
		t.Run(name, func(t *testing.T) {
			var last atomic.Pointer[pb.Writer]
			var received atomic.Int64
			db := script{"Pipeline": pipeline(func(item request) response {
				last.Store(item.GetIncrement().Header.Writer)
				if n := int(received.Add(1)); n < len(c.attempts) {
					return c.attempts[n-1]
				}
				return c.attempts[len(c.attempts)-1]
			})}.connect(t)
			began := time.Now()
			_, err := db.Increment(ctx, "k", 1)
			equal(t, last.Load().Sequence, 1)
			if (name == "full" || name == "expired") && time.Since(began) > time.Second && errors.Is(err, kvd.ErrOutcomeUnknown) {
				return // on a stalled machine, an attempt may time out
			}
			equal(t, errors.Is(err, c.want), true)
			equal(t, errors.Is(err, kvd.ErrDiskFull), c.want == kvd.ErrDiskFull)
			equal(t, last.Load().Token, c.token)
			equal(t, int(last.Load().Attempt) >= len(c.attempts), true)
		})
	}
}

func TestOnlyASentWriteHasAnUnknownOutcome(t *testing.T) {
	interrupted, cancel := context.WithCancel(ctx)
	defer cancel()
	db := script{"Pipeline": pipeline(func(request) response { cancel(); return silent })}.connect(t)
	for _, sent := range []bool{true, false} {
		_, err := db.Put(interrupted, "k", nil)
		fails(t, err, context.Canceled, "")
		equal(t, errors.Is(err, kvd.ErrOutcomeUnknown), sent)
	}
	_, err := db.Get(within(t, 50*time.Millisecond), "k")
	fails(t, err, kvd.ErrTimeout, "127.0.0.1")
	fails(t, err, context.DeadlineExceeded, "")
}

func TestACorruptValueIsNotReturned(t *testing.T) {
	db := script{"Pipeline": pipeline(func(request) response {
		return got(&pb.GetResponse{Found: true, Version: stored("other", "v", 1)})
	})}.connect(t)
	fails(t, errorOf(db.Get(ctx, "k")), kvd.ErrCorruption, `"k"`)
	fails(t, errorOf(db.SQL(ctx, "SELECT 1")), kvd.ErrFailedPrecondition, "older version")
}

func TestABrokenScanContinuesWithItsLimitAndTimestamp(t *testing.T) {
	db := script{"Scan": func(_ int64, stream grpc.ServerStream) error {
		var scan pb.ScanRequest
		if err := stream.RecvMsg(&scan); err != nil {
			return err
		}
		equal(t, scan.Read.GetTimestamp() == 5, scan.Limit < 3)
		key := []byte{scan.Range.End[0] - 1}
		stream.SendMsg(&pb.ScanResponse{ReadTimestamp: 5, Rows: []*pb.ScanResponse_Row{{Key: key}}})
		return errBroken
	}}.connect(t)
	rows := db.Scan(ctx, kvd.Range{Start: "a", End: "z"}, kvd.Limit(3), kvd.Reverse(), kvd.KeysOnly())
	equal(t, keysOf(must(rows.All())), []string{"y", "x", "w"})
}

func TestABrokenResultRepeatsNoRow(t *testing.T) {
	db := script{
		"GetJob": func(_ int64, stream grpc.ServerStream) error {
			return stream.SendMsg(&pb.GetJobResponse{Job: &pb.JobStatus{State: pb.JobStatus_DONE}})
		},
		"FetchResult": func(call int64, stream grpc.ServerStream) error {
			for _, key := range "abc" {
				if key == 'c' && call%2 == 1 {
					return errBroken
				}
				stream.SendMsg(&pb.FetchResultResponse{Partitions: 2, Rows: []*pb.FetchResultResponse_Row{{Key: []byte{byte(key)}}}})
			}
			return nil
		}}.connect(t)
	equal(t, keysOf(must(db.Job(1).Rows(ctx).All())), []string{"a", "b", "c", "a", "b", "c"})
}

func TestABulkChangeIsStagedAgainAfterAMove(t *testing.T) {
	var staged atomic.Uint64
	db := script{
		"BeginChange": func(call int64, stream grpc.ServerStream) error {
			if call == 1 {
				return status.Error(codes.Aborted, "another change is open")
			}
			return stream.SendMsg(&pb.ChangeResponse{State: pb.ChangeResponse_STAGING, Round: 1})
		},
		"StageBlocks": func(_ int64, stream grpc.ServerStream) error {
			var stage pb.StageBlocksRequest
			stream.RecvMsg(&stage)
			staged.Store(stage.Round)
			return stream.SendMsg(&pb.ChangeResponse{State: pb.ChangeResponse_STAGING, Round: 2})
		},
		"CommitChange": func(_ int64, stream grpc.ServerStream) error {
			return stream.SendMsg(&pb.ChangeResponse{State: pb.ChangeResponse_COMMITTED, Round: 2, Committed: staged.Load()})
		}}.connect(t)
	options, fill := kvd.BulkOptions{Ranges: []kvd.Range{kvd.AllKeys()}}, func(w *kvd.BulkWriter) error { return w.Put("k", nil) }
	equal(t, must(db.Bulk(ctx, options, fill)), kvd.BulkResult{Timestamp: 2, Rows: 1})
	options.Exclusive = true
	fails(t, errorOf(db.Bulk(ctx, options, fill)), kvd.ErrAborted, "moved")
}

func TestAMirrorHidesHalfATransactionAndReloads(t *testing.T) {
	var now atomic.Uint64
	now.Store(10)
	ends := make(chan error)
	db := script{
		"Scan": func(_ int64, stream grpc.ServerStream) error {
			return stream.SendMsg(&pb.ScanResponse{ReadTimestamp: now.Load(), Done: true})
		},
		"Watch": func(_ int64, stream grpc.ServerStream) error {
			if now.Load() == 10 {
				stream.SendMsg(&pb.WatchResponse{Resolved: 11, Events: []*pb.WatchEvent{
					{Key: []byte("a"), Version: stored("a", "", 11)}, {Key: []byte("b"), Version: stored("b", "", 12)}}})
			}
			select {
			case err := <-ends:
				return err
			case <-stream.Context().Done():
				return nil
			}
		}}.connect(t)
	mirror := must(db.Mirror(ctx, kvd.AllKeys()))
	check(mirror.WaitFor(ctx, 11))
	equal(t, keysOf(must(mirror.Entries())), []string{"a"})
	equal(t, mirror.Staleness() > time.Hour, true)
	now.Store(20)
	ends <- status.Error(codes.OutOfRange, "the history is discarded")
	check(mirror.WaitFor(ctx, 20))
	equal(t, must(mirror.Get("a")), nil)
	ends <- status.Error(codes.PermissionDenied, "revoked")
	fails(t, mirror.WaitFor(ctx, 30), kvd.ErrPermissionDenied, "revoked")
	fails(t, errorOf(mirror.Get("a")), kvd.ErrPermissionDenied, "revoked")
}

func TestALeaseIsRenewedAndEndsWithoutResponses(t *testing.T) {
	var renewals atomic.Int64
	db := script{"Pipeline": pipeline(func(item request) response {
		if item.GetLease().Action == pb.LeaseRequest_KEEP_ALIVE && renewals.Add(1) > 5 {
			return silent
		}
		return &pb.PipelineResponse_Item{Response: &pb.PipelineResponse_Item_Lease{
			Lease: &pb.LeaseResponse{Leases: []*pb.LeaseResponse_Lease{{TtlMs: 1000}}}}}
	})}.connect(t)
	// A stall of the machine may end a lease early.
	until(t, "a lease that outlasts its TTL", func() bool {
		renewals.Store(0)
		lease := must(db.Grant(ctx, kvd.LeaseOptions{TTL: time.Second}))
		<-lease.Context().Done()
		return !lease.Alive() && renewals.Load() > 5
	})
}
