package tests

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"kvd"
	"kvd/collection"
	pb "kvd/kvdpb"
	"kvd/recipes"
)

var (
	leased = &pb.PipelineResponse_Item{Response: &pb.PipelineResponse_Item_Lease{Lease: &pb.LeaseResponse{}}}
	pushed = &pb.PipelineResponse_Item{Response: &pb.PipelineResponse_Item_Push{Push: &pb.PushResponse{Id: "id"}}}
	// The response of release 0.4.0 to the requests of locks, queues and collections.
	unknownItem = &pb.PipelineResponse_Item{
		Error: &pb.Status{Code: int32(codes.InvalidArgument), Message: "request: the item is empty"}}
)

func acquired(place *pb.AcquireResponse) response {
	return &pb.PipelineResponse_Item{Response: &pb.PipelineResponse_Item_Acquire{Acquire: place}}
}

// inTurn returns a store that gives these responses to the requests, and then repeats the last one.
func inTurn(responses ...response) script {
	var received atomic.Int64
	return script{"Pipeline": pipeline(func(request) response {
		if n := int(received.Add(1)); n < len(responses) {
			return responses[n-1]
		}
		return responses[len(responses)-1]
	})}
}

func TestOneUpgradedStoreSuffices(t *testing.T) {
	push := func(timeout time.Duration, addresses ...string) error {
		db := must(kvd.Connect(kvd.Config{Addresses: addresses, Timeout: timeout}))
		defer db.Close()
		return errorOf(must(recipes.NewQueue(db, "q", recipes.QueueOptions{})).Push(ctx, nil, 0))
	}
	old := func() string { return inTurn(unknownItem).listen(t) }
	equal(t, push(long, old(), old(), inTurn(lost, busy, pushed).listen(t)), nil)
	fails(t, push(long, old(), old()), kvd.ErrFailedPrecondition, "0.5.0")
	fails(t, push(long, inTurn(lost, unknownItem).listen(t)), kvd.ErrOutcomeUnknown, "0.5.0")
	down := script{"Pipeline": func(int64, grpc.ServerStream) error { return errBroken }}
	fails(t, push(100*time.Millisecond, old(), down.listen(t)), context.DeadlineExceeded, "")
}

func TestAServedWriteIsRepeatedAfterAConflict(t *testing.T) {
	conflict := refusal(codes.Aborted, &pb.ErrorDetail{Detail: &pb.ErrorDetail_Conflict{Conflict: &pb.Conflict{}}})
	queue := must(recipes.NewQueue(inTurn(conflict, pushed).connect(t), "q", recipes.QueueOptions{}))
	equal(t, must(queue.Push(ctx, nil, 0)), "id")
}

func TestEachStepOfALockIsOneRequest(t *testing.T) {
	var mutex sync.Mutex
	var steps []string
	db := script{"Pipeline": pipeline(func(item request) response {
		mutex.Lock()
		defer mutex.Unlock()
		switch acquire := item.GetAcquire(); {
		case item.GetMultiGet() != nil:
			return silent // the guard of the lock
		case item.GetLease() != nil:
			steps = append(steps, item.GetLease().Action.String())
			return leased
		case acquire == nil:
			steps = append(steps, fmt.Sprint("release ", item.GetRelease().Number))
			return &pb.PipelineResponse_Item{Response: &pb.PipelineResponse_Item_Release{Release: &pb.ReleaseResponse{Released: true}}}
		default: // the first response is early
			steps = append(steps, fmt.Sprint("acquire ", acquire.Number, acquire.Wait.GetContinues()))
			return acquired(&pb.AcquireResponse{Acquired: len(steps) > 2, Number: 7, Key: []byte("k")})
		}
	})}.connect(t)
	for i := 0; i < 2; i++ {
		check(must(recipes.Acquire(ctx, db, "lock", recipes.Options{TTL: 60 * long})).Release())
	}
	check(db.Close())
	mutex.Lock()
	defer mutex.Unlock()
	equal(t, strings.Join(steps, ", "), "GRANT, acquire 0 true, acquire 7 true, release 7, acquire 0 true, release 7, REVOKE")
}

func TestWaitsBlockNoOtherRequest(t *testing.T) {
	const count = 2100 // more than the send window
	var waiting atomic.Int64
	db := script{"Pipeline": pipeline(func(item request) response {
		if item.GetGetLeader().GetWait().GetMs() > 0 {
			waiting.Add(1)
			return silent
		}
		return &pb.PipelineResponse_Item{Response: &pb.PipelineResponse_Item_GetLeader{GetLeader: &pb.GetLeaderResponse{}}}
	})}.connect(t)
	together(count+1, func(i int) {
		if i < count {
			fails(t, errorOf(recipes.AwaitLeader(ctx, db, "lock", recipes.Leader{}, 0)), kvd.ErrClosed, "")
			return
		}
		defer db.Close()
		until(t, "all waits", func() bool { return waiting.Load() >= count })
		equal(t, errorOf(recipes.CurrentLeader(within(t, 20*time.Second), db, "lock")), nil)
	})
}

func TestAWaitLeavesAFrozenStore(t *testing.T) {
	var frozen atomic.Int64 // the store that has received the first wait
	listen := func(n int64) string {
		return script{"Pipeline": func(_ int64, stream grpc.ServerStream) error {
			stream.SendHeader(nil)
			for message := new(pb.PipelineRequest); stream.RecvMsg(message) == nil; {
				for _, item := range message.Items {
					leader := &pb.GetLeaderResponse{}
					if item.GetGetLeader().GetWait() != nil {
						frozen.CompareAndSwap(0, n)
						leader.Number = 7
					}
					if frozen.Load() != n {
						stream.SendMsg(&pb.PipelineResponse{Items: []response{
							{Id: item.Id, Response: &pb.PipelineResponse_Item_GetLeader{GetLeader: leader}}}})
					}
				}
			}
			return nil
		}}.listen(t)
	}
	db := connectTo(t, kvd.Config{Addresses: []string{listen(1), listen(2)}})
	// The context ends before the first attempt would time out.
	equal(t, must(recipes.AwaitLeader(within(t, 30*time.Second), db, "lock", recipes.Leader{}, 0)).Number, 7)
}

func TestAPlannedPatchKeepsTheTTLOfAnEarlierPut(t *testing.T) {
	db := script{"Pipeline": pipeline(func(item request) response {
		if write := item.GetWriteRecord(); write != nil {
			put := &pb.BatchOperation_Put{TtlMs: write.TtlMs, KeepLifetime: write.Action == pb.WriteRecordRequest_PATCH}
			plan := &pb.TransactionPlan{Writes: []*pb.BatchOperation{{Key: []byte(write.Id), Operation: &pb.BatchOperation_Put_{Put: put}}}}
			return &pb.PipelineResponse_Item{Response: &pb.PipelineResponse_Item_WriteRecord{WriteRecord: &pb.WriteRecordResponse{Plan: plan}}}
		}
		var lifetimes []any
		for _, write := range item.GetBatch().Operations {
			lifetimes = append(lifetimes, int(write.GetPut().TtlMs), write.GetPut().KeepLifetime)
		}
		equal(t, lifetimes, []any{1000, false, 0, false, 0, true})
		return full
	})}.connect(t)
	rows := must(collection.Open[object](db, "c"))
	fails(t, rows.WithTTL(60).Put(ctx, "a", object{}), kvd.ErrLimitExceeded, "TTL")
	fails(t, db.Transact(ctx, func(txn *kvd.Txn) error {
		check(rows.WithTTL(time.Second).PutIn(txn, "a", object{}))
		check(rows.PutIn(txn, "b", object{}))
		for _, id := range []string{"a", "b", "c", "c"} {
			must(rows.PatchIn(txn, id, object{}))
		}
		return nil
	}), kvd.ErrDiskFull, "")
}

func TestTheNeedForARepairIsAWarning(t *testing.T) {
	var warnings atomic.Int64
	address := inTurn(&pb.PipelineResponse_Item{Response: &pb.PipelineResponse_Item_FindRecords{
		FindRecords: &pb.FindRecordsResponse{NeedsRepair: true}}}).listen(t)
	db := must(kvd.Connect(kvd.Config{Addresses: []string{address}, Timeout: long,
		Logf: func(string, ...any) { warnings.Add(1) }}))
	defer db.Close()
	rows := must(collection.Open[object](db, "c"))
	for i := 0; i < 2; i++ {
		equal(t, must(rows.Find(ctx, collection.Query{})).NeedsRepair, true)
	}
	equal(t, warnings.Load(), 1)
}
