package session

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	pb "kvd/kvdpb"
)

const tokenAgeMax = time.Minute

// A Response is the response to an item of Kv.Pipeline.
type Response interface{ GetHeader() *pb.ResponseHeader }

type urgentKey struct{}

// Urgent returns a context whose requests do not wait behind the other requests of the session.
func Urgent(ctx context.Context) context.Context { return context.WithValue(ctx, urgentKey{}, true) }

// An envelope holds the parts of a request in one allocation.
type envelope struct {
	item     item
	header   pb.RequestHeader
	writer   pb.Writer
	write    bool
	atLeader bool // only the leader of the key's group executes it
}

func wrap(request proto.Message) *envelope {
	e := &envelope{item: item{request: request}}
	switch r := request.(type) {
	case *pb.GetRequest:
		r.Header, e.item.field = &e.header, fieldGet
		e.atLeader = r.Read == nil
		return e
	case *pb.MultiGetRequest:
		r.Header, e.item.field = &e.header, fieldMultiGet
		return e
	case *pb.ScanRequest:
		r.Header, e.item.field = &e.header, fieldScan
		return e
	case *pb.LeaseRequest:
		r.Header, e.item.field = &e.header, fieldLease
		return e
	case *pb.PutRequest:
		r.Header, e.item.field = &e.header, fieldPut
	case *pb.BatchRequest:
		r.Header, e.item.field = &e.header, fieldBatch
	case *pb.AppendRequest:
		r.Header, e.item.field = &e.header, fieldAppend
	case *pb.DeleteRequest:
		r.Header, e.item.field = &e.header, fieldDelete
	case *pb.IncrementRequest:
		r.Header, e.item.field = &e.header, fieldIncrement
	case *pb.DeleteRangeRequest:
		r.Header, e.item.field = &e.header, fieldDeleteRange
	default:
		panic(fmt.Sprintf("kvd: %T is not an item of a pipeline", request))
	}
	e.write, e.atLeader, e.header.Writer = true, true, &e.writer
	return e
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
	}
	return nil
}

var errWrongResponse = &failure{code: codes.Unknown, lost: true, ambiguous: true,
	text: "the response type does not match the request"}

// Execute sets the request's header, and sends it to the leader of the key's group. A write that
// fails was not applied, unless the error is OutcomeUnknown.
func Execute[R Response](ctx context.Context, s *Session, key string, request proto.Message) (R, error) {
	var none R
	e, r, ambiguous := wrap(request), retries{deadline: s.Deadline(ctx)}, false
	if e.write {
		if err := s.identify(ctx, key, r.deadline, &e.writer); err != nil {
			return none, err
		}
	}
	for {
		item, f := s.attempt(ctx, &r, key, e)
		if response, ok := unwrap(item).(R); ok {
			s.noteResponse(&r, key, e, response.GetHeader())
			return response, nil
		} else if f == nil {
			f = errWrongResponse
		}
		ambiguous = e.write && (f.ambiguous || ambiguous && !f.recorded())
		if expired := f.detail.GetSessionExpired(); expired != nil && !ambiguous {
			e.writer.Token = expired.FreshToken
			s.token.Store(expired.FreshToken)
		} else if !s.redirect(key, r.route, f) || r.attempt > 1 {
			if err := s.pause(ctx, &r, f); err != nil {
				return none, outcome(err, ambiguous, "the write")
			}
		}
	}
}

func (s *Session) attempt(ctx context.Context, r *retries, key string,
	e *envelope) (*pb.PipelineResponse_Item, *failure) {
	if f := s.begin(ctx, r, key); f != nil {
		return nil, f
	}
	e.header.ClusterId, e.writer.Attempt = s.clusterID.Load(), r.attempt
	pipeline := pipelineKey{r.store, ctx.Value(urgentKey{}) != nil}
	return s.exchange(ctx, pipeline, e.item, r.patience(), r.deadline)
}

// identify gives a write the identity that all its attempts share. A store recognises a retry only
// if the token is within its history, so an old token is replaced first.
func (s *Session) identify(ctx context.Context, key string, deadline time.Time, w *pb.Writer) error {
	if age := time.Since(s.began); int64(age) >= s.tokenExpires.Load() {
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		// The start of a range need not be a valid key.
		const keyBytesMax = 4096
		if key += "\x00"; len(key) > keyBytesMax {
			key = key[:keyBytesMax]
		}
		fetch := &pb.GetRequest{Key: []byte(key), TokenOnly: true}
		if _, err := Execute[*pb.GetResponse](ctx, s, key, fetch); err != nil {
			return err
		}
		s.tokenExpires.Store(int64(age + tokenAgeMax))
	}
	w.ClientId, w.Sequence, w.Token = s.clientID, s.sequence.Add(1), s.token.Load()
	return nil
}

func (s *Session) noteResponse(r *retries, key string, e *envelope, header *pb.ResponseHeader) {
	if e.header.ClusterId == 0 {
		s.clusterID.CompareAndSwap(0, header.GetClusterId())
	}
	for old := s.token.Load(); old < header.GetToken(); old = s.token.Load() {
		s.token.CompareAndSwap(old, header.GetToken())
	}
	if e.write {
		s.tokenExpires.Store(int64(r.began.Sub(s.began) + tokenAgeMax))
	}
	if owner := (route{header.GetLeaderAddress(), header.GetGroupId()}); e.atLeader && owner != r.route {
		s.routing.noteOwner(key, owner)
	}
}

// redirect corrects the map, and reports whether the store has named the leader.
func (s *Session) redirect(key string, tried route, f *failure) bool {
	if moved := f.detail.GetShardMoved(); moved != nil {
		s.routing.noteOwner(key, route{moved.LeaderAddress, moved.Shard.GetGroupId()})
	} else if hint := f.detail.GetNotLeader(); hint != nil && tried.group != 0 {
		s.routing.noteOwner(key, route{hint.LeaderAddress, tried.group})
		return hint.LeaderAddress != ""
	}
	return false
}
