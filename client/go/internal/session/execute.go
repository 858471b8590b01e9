package session

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"kvd/internal/errs"
	pb "kvd/kvdpb"
)

const (
	tokenAgeMax   = time.Minute
	settleTimeout = 2 * time.Second
)

// A Response is the response to an item of Kv.Pipeline.
type Response interface{ GetHeader() *pb.ResponseHeader }

type urgentKey struct{}

// Urgent returns a context whose requests do not wait behind the other requests of the session.
func Urgent(ctx context.Context) context.Context { return context.WithValue(ctx, urgentKey{}, true) }

var errWrongResponse = &failure{code: codes.Unknown, lost: true, ambiguous: true,
	text: "the response type does not match the request"}

// Execute sets the request's header, and sends it to the leader of the key's group. A write that
// fails was not applied, unless the error is OutcomeUnknown. The time that the request waits at its
// store does not count towards any timeout but that of ctx.
func Execute[R Response](ctx context.Context, s *Session, key string, request proto.Message) (R, error) {
	var none R
	e, ambiguous := wrap(request), false
	r := retries{deadline: s.Deadline(ctx), served: e.item.isServed()}
	if e.write {
		if err := s.identify(ctx, key, r.deadline, e); err != nil {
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
		var err error
		switch expired := f.detail.GetSessionExpired(); {
		case expired != nil && !ambiguous:
			e.writer.Token = expired.FreshToken
			r.cluster.token.Store(expired.FreshToken)
		case f == errHistoryEnded && !ambiguous && !e.item.needsLease():
			err = s.identify(ctx, key, r.deadline, e)
		case r.served && f.unknownItem():
			err = s.avoidOutdated(ctx, &r)
		case e.transactional && f.conflict() && !ambiguous:
			e.writer.Sequence = s.sequence.Add(1) // the store may have recorded the conflict
			err = s.pause(ctx, &r, f.asBusy())
		case !redirect(&r, key, f) || r.attempt > 1:
			err = s.pause(ctx, &r, f)
		}
		if err == nil {
			continue
		} else if !ambiguous || !e.settles || !errs.Ended(ctx) {
			return none, outcome(err, ambiguous, "the write")
		}
		// A retry ends the wait, and returns the items that the interrupted attempt has claimed.
		ctx, e.settles, e.waitEnds = context.Background(), false, time.Time{}
		r.deadline = time.Now().Add(settleTimeout)
	}
}

func (s *Session) attempt(ctx context.Context, r *retries, key string,
	e *envelope) (*pb.PipelineResponse_Item, *failure) {
	r.wait = 0
	if f := s.begin(ctx, r, key); f != nil {
		return nil, f
	}
	if e.write && e.history != r.cluster.history {
		return nil, errHistoryEnded
	}
	e.header.ClusterId, e.writer.Attempt = r.cluster.id.Load(), r.attempt
	e.item.wait = e.remainingWait(r.began)
	r.wait = e.item.wait
	pipeline := pipelineKey{target: r.store, urgent: ctx.Value(urgentKey{}) != nil}
	response, f := s.exchange(ctx, pipeline, e.item, r.patience()+r.wait, r.deadline.Add(r.wait))
	if f != nil {
		r.extendDeadline()
	}
	return response, f
}

// identify gives a write the identity that all its attempts share. A store recognises a retry only
// if the token is within its history, so an old token is replaced first.
func (s *Session) identify(ctx context.Context, key string, deadline time.Time, e *envelope) error {
	c := s.cluster.Load()
	for age := time.Since(s.began); int64(age) >= c.tokenExpires.Load(); c = s.cluster.Load() {
		if err := s.fetchToken(ctx, key, deadline); err != nil {
			return err
		}
	}
	e.writer.ClientId, e.writer.Sequence, e.writer.Token = s.clientID, s.sequence.Add(1), c.token.Load()
	e.history = c.history
	return nil
}

func (s *Session) fetchToken(ctx context.Context, key string, deadline time.Time) error {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	// The start of a range need not be a valid key.
	const keyBytesMax = 4096
	if key += "\x00"; len(key) > keyBytesMax {
		key = key[:keyBytesMax]
	}
	_, err := Execute[*pb.GetResponse](ctx, s, key, &pb.GetRequest{Key: []byte(key), TokenOnly: true})
	return err
}

func (s *Session) noteResponse(r *retries, key string, e *envelope, header *pb.ResponseHeader) {
	c := r.cluster
	if e.header.ClusterId == 0 {
		c.id.CompareAndSwap(0, header.GetClusterId())
	}
	for old := c.token.Load(); old < header.GetToken(); old = c.token.Load() {
		c.token.CompareAndSwap(old, header.GetToken())
	}
	if e.write && header.GetToken() != 0 || e.fetchesToken {
		c.tokenExpires.Store(int64(r.began.Sub(s.began) + tokenAgeMax))
	}
	if header.GetReadOnly() {
		s.suspect(c)
	}
	// Below cluster version 23, any store executes a served request, and names no group.
	owner := route{header.GetLeaderAddress(), header.GetGroupId()}
	if e.atLeader && owner.group != 0 && owner != r.route {
		c.routing.noteOwner(key, owner)
	}
}

// redirect corrects the map, and reports whether the store has named the leader.
func redirect(r *retries, key string, f *failure) bool {
	routing, tried := r.cluster.routing, r.route
	if moved := f.detail.GetShardMoved(); moved != nil {
		routing.noteOwner(key, route{moved.LeaderAddress, moved.Shard.GetGroupId()})
	} else if hint := f.detail.GetNotLeader(); hint != nil && tried.group != 0 {
		routing.noteOwner(key, route{hint.LeaderAddress, tried.group})
		return hint.LeaderAddress != ""
	}
	return false
}
