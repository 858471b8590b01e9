package session

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "kvd/kvdpb"
)

// An item replaces pb.PipelineRequest_Item, whose oneof the Protobuf runtime encodes by reflection.
type item struct {
	field   protowire.Number
	request proto.Message
	wait    time.Duration // the time for which the store may delay its response
}

// The fields of PipelineRequest.Item.
const (
	fieldID               = 1
	fieldGet              = 2
	fieldMultiGet         = 3
	fieldPut              = 4
	fieldAppend           = 5
	fieldDelete           = 6
	fieldIncrement        = 7
	fieldDeleteRange      = 8
	fieldBatch            = 9
	fieldScan             = 11
	fieldLocate           = 12
	fieldLease            = 18
	fieldAcquire          = 21
	fieldRelease          = 22
	fieldGetLeader        = 23
	fieldPush             = 24
	fieldTake             = 25
	fieldFinish           = 26
	fieldCancelItem       = 27
	fieldGetQueue         = 28
	fieldWriteRecord      = 29
	fieldFindRecords      = 30
	fieldGetCollection    = 31
	fieldChangeIndex      = 32
	fieldVerifyCollection = 33
	fieldClearCollection  = 34
)

// isServed reports whether the item is an operation of a lock, a queue or a collection.
func (i item) isServed() bool { return fieldAcquire <= i.field && i.field <= fieldClearCollection }

// needsLease reports whether the item gives a key to a lease that the client must keep renewing.
func (i item) needsLease() bool { return i.field == fieldAcquire || i.field == fieldTake }

// An envelope holds the parts of a request in one allocation.
type envelope struct {
	item     item
	header   pb.RequestHeader
	writer   pb.Writer
	history  context.Context // of the cluster that has issued the writer's token
	wait     *pb.WaitOptions // of the request; nil without a wait
	waitEnds time.Time

	write         bool
	fetchesToken  bool
	atLeader      bool // only the leader of the key's group executes it
	transactional bool // the store runs it as a transaction, so it is repeated after a conflict
	settles       bool // its result is needed even after the end of the caller's context
}

func wrap(request proto.Message) *envelope {
	e := &envelope{item: item{request: request}}
	switch r := request.(type) {
	case *pb.GetRequest:
		r.Header, e.atLeader, e.fetchesToken = e.read(fieldGet), r.Read == nil, r.TokenOnly
	case *pb.MultiGetRequest:
		r.Header = e.read(fieldMultiGet)
	case *pb.ScanRequest:
		r.Header = e.read(fieldScan)
	case *pb.LeaseRequest:
		r.Header = e.read(fieldLease)
	case *pb.PutRequest:
		r.Header = e.change(fieldPut)
	case *pb.BatchRequest:
		r.Header = e.change(fieldBatch)
	case *pb.AppendRequest:
		r.Header = e.change(fieldAppend)
	case *pb.DeleteRequest:
		r.Header = e.change(fieldDelete)
	case *pb.IncrementRequest:
		r.Header = e.change(fieldIncrement)
	case *pb.DeleteRangeRequest:
		r.Header = e.change(fieldDeleteRange)
	default:
		e.wrapServed(request)
	}
	return e
}

func (e *envelope) wrapServed(request proto.Message) {
	switch r := request.(type) {
	case *pb.AcquireRequest:
		r.Header, e.wait = e.transaction(fieldAcquire, nil), r.Wait
	case *pb.ReleaseRequest:
		r.Header = e.transaction(fieldRelease, nil)
	case *pb.GetLeaderRequest:
		r.Header, e.wait = e.read(fieldGetLeader), r.Wait
	case *pb.PushRequest:
		r.Header = e.transaction(fieldPush, r.Plan)
	case *pb.TakeRequest:
		// An item that is claimed for a caller that has gone would lose one of its attempts.
		r.Header, e.wait, e.settles = e.transaction(fieldTake, nil), r.Wait, true
	case *pb.FinishRequest:
		r.Header = e.transaction(fieldFinish, nil)
	case *pb.CancelItemRequest:
		r.Header = e.transaction(fieldCancelItem, nil)
	case *pb.GetQueueRequest:
		r.Header = e.read(fieldGetQueue)
	case *pb.WriteRecordRequest:
		r.Header = e.transaction(fieldWriteRecord, r.Plan)
	case *pb.FindRecordsRequest:
		r.Header = e.read(fieldFindRecords)
	case *pb.GetCollectionRequest:
		r.Header = e.read(fieldGetCollection)
	case *pb.ChangeIndexRequest:
		r.Header, e.wait = e.change(fieldChangeIndex), r.Wait
	case *pb.VerifyCollectionRequest:
		r.Header = e.read(fieldVerifyCollection)
	case *pb.ClearCollectionRequest:
		r.Header = e.read(fieldClearCollection)
	default:
		panic(fmt.Sprintf("kvd: %T is not an item of a pipeline", request))
	}
	if e.wait != nil {
		e.waitEnds = time.Now().Add(time.Duration(e.wait.Ms) * time.Millisecond)
	}
}

// read returns the header of a request that can be repeated without a writer.
func (e *envelope) read(field protowire.Number) *pb.RequestHeader {
	e.item.field = field
	return &e.header
}

// change returns the header of a request that is applied at most once.
func (e *envelope) change(field protowire.Number) *pb.RequestHeader {
	e.write, e.atLeader, e.header.Writer = true, true, &e.writer
	return e.read(field)
}

// transaction is change for a served write. With a plan, the store applies nothing.
func (e *envelope) transaction(field protowire.Number, plan *pb.TransactionPlan) *pb.RequestHeader {
	if plan != nil {
		return e.read(field)
	}
	e.transactional = true
	return e.change(field)
}

// remainingWait shortens the request's wait by the time that earlier attempts have taken.
func (e *envelope) remainingWait(now time.Time) time.Duration {
	if e.wait == nil {
		return 0
	}
	if e.wait.Ms = 0; now.Before(e.waitEnds) {
		e.wait.Ms = uint64((e.waitEnds.Sub(now) + time.Millisecond - 1) / time.Millisecond)
	}
	return time.Duration(e.wait.Ms) * time.Millisecond
}

func unwrap(item *pb.PipelineResponse_Item) any {
	switch r := item.GetResponse().(type) {
	case *pb.PipelineResponse_Item_Get:
		return r.Get
	case *pb.PipelineResponse_Item_MultiGet:
		return r.MultiGet
	case *pb.PipelineResponse_Item_Scan:
		return r.Scan
	case *pb.PipelineResponse_Item_Lease:
		return r.Lease
	case *pb.PipelineResponse_Item_Write:
		return r.Write
	case *pb.PipelineResponse_Item_Batch:
		return r.Batch
	case *pb.PipelineResponse_Item_DeleteRange:
		return r.DeleteRange
	case *pb.PipelineResponse_Item_Acquire:
		return r.Acquire
	case *pb.PipelineResponse_Item_Release:
		return r.Release
	case *pb.PipelineResponse_Item_GetLeader:
		return r.GetLeader
	case *pb.PipelineResponse_Item_Push:
		return r.Push
	case *pb.PipelineResponse_Item_Take:
		return r.Take
	case *pb.PipelineResponse_Item_Finish:
		return r.Finish
	case *pb.PipelineResponse_Item_CancelItem:
		return r.CancelItem
	case *pb.PipelineResponse_Item_GetQueue:
		return r.GetQueue
	case *pb.PipelineResponse_Item_WriteRecord:
		return r.WriteRecord
	case *pb.PipelineResponse_Item_FindRecords:
		return r.FindRecords
	case *pb.PipelineResponse_Item_GetCollection:
		return r.GetCollection
	case *pb.PipelineResponse_Item_ChangeIndex:
		return r.ChangeIndex
	case *pb.PipelineResponse_Item_VerifyCollection:
		return r.VerifyCollection
	case *pb.PipelineResponse_Item_ClearCollection:
		return r.ClearCollection
	}
	return nil
}
