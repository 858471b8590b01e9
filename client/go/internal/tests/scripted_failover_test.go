package tests

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"kvd"
	pb "kvd/kvdpb"
)

type role = pb.ClusterRole

const primary, standby, readOnly, replaced = pb.ClusterRole_PRIMARY, pb.ClusterRole_STANDBY,
	pb.ClusterRole_READ_ONLY, pb.ClusterRole_REPLACED

// A fakeCluster has one store. Its ID is also its token, each value, and the version of each write.
type fakeCluster struct {
	id      uint64
	address string
	role    atomic.Pointer[role]
	down    atomic.Bool
	surveys atomic.Int64
	onWrite atomic.Pointer[func()]
	writer  atomic.Pointer[pb.Writer] // of the last write
}

func fake(t *testing.T, id uint64, initial *role) *fakeCluster {
	c := &fakeCluster{id: id}
	c.role.Store(initial)
	var listening sync.WaitGroup
	listening.Add(1)
	defer listening.Done()
	c.address = script{
		"Pipeline": func(_ int64, stream grpc.ServerStream) error {
			listening.Wait()
			stream.SendHeader(nil)
			for message := new(pb.PipelineRequest); stream.RecvMsg(message) == nil; {
				for _, item := range message.Items {
					result := c.respond(item)
					if c.down.Load() {
						return errBroken
					}
					stream.SendMsg(&pb.PipelineResponse{Items: []response{{Id: item.Id, Error: result.Error, Response: result.Response}}})
				}
			}
			return nil
		},
		"GetJob": func(_ int64, stream grpc.ServerStream) error {
			return stream.SendMsg(&pb.GetJobResponse{Job: &pb.JobStatus{}})
		}}.listen(t)
	return c
}

func (c *fakeCluster) respond(item request) response {
	now := c.role.Load()
	header := &pb.ResponseHeader{ClusterId: c.id, Token: c.id, ReadOnly: now.GetKind() > primary}
	if locate := item.GetLocate(); locate != nil {
		if locate.Header == nil {
			c.surveys.Add(1)
		}
		return &pb.PipelineResponse_Item{Response: &pb.PipelineResponse_Item_Locate{
			Locate: &pb.LocateResponse{Header: header, Role: now, StoreAddresses: []string{c.address}}}}
	} else if item.GetGet() != nil {
		return got(&pb.GetResponse{Header: header, Found: true, Version: stored("k", fmt.Sprint(c.id), 1)})
	}
	c.writer.Store(item.GetPut().Header.Writer)
	if hook := c.onWrite.Swap(nil); hook != nil {
		(*hook)()
	}
	if item.GetPut().Header.ClusterId != c.id {
		return refusal(codes.FailedPrecondition, &pb.ErrorDetail{Detail: &pb.ErrorDetail_WrongCluster{WrongCluster: &pb.WrongCluster{}}})
	} else if header.ReadOnly {
		return &pb.PipelineResponse_Item{Error: &pb.Status{Code: int32(codes.FailedPrecondition), Message: "read-only", Reason: pb.Status_READ_ONLY}}
	}
	return &pb.PipelineResponse_Item{Response: &pb.PipelineResponse_Item_Write{Write: &pb.WriteResponse{Applied: true, Version: c.id}}}
}

// clientOf returns a client that the caller must close.
func clientOf(t *testing.T, id uint64, clusters ...*fakeCluster) *kvd.Client {
	config := kvd.Config{ClusterID: id, Timeout: long, Logf: t.Logf}
	for _, c := range clusters {
		config.Addresses = append(config.Addresses, c.address)
	}
	return must(kvd.Connect(config))
}

// settled returns a client of the first cluster. On a stalled machine, a survey may miss that one.
func settled(t *testing.T, clusters ...*fakeCluster) (db *kvd.Client) {
	until(t, fmt.Sprint("the choice of cluster ", clusters[0].id), func() bool {
		db = clientOf(t, 0, clusters...)
		return string(must(db.Get(ctx, "k"))) == fmt.Sprint(clusters[0].id) || db.Close() != nil
	})
	return db
}

// concurrently runs subtests that mostly wait, so that their times do not add up.
func concurrently(t *testing.T, tests map[string]func(*testing.T)) {
	var done sync.WaitGroup
	for name, test := range tests {
		done.Add(1)
		go func(name string, test func(*testing.T)) { defer done.Done(); t.Run(name, test) }(name, test)
	}
	done.Wait()
	awaitNoGoroutine(t, "kvd/internal/session")
}

func TestTheFirstChoiceIsThePrimary(t *testing.T) {
	followed := &role{Kind: primary, StandbyIds: []uint64{2}}
	for name, c := range map[string]struct {
		first, second *role
		want          string
	}{
		"standby":   {&role{Kind: standby, PeerClusterId: 2}, &role{Kind: primary, StandbyIds: []uint64{1}}, "2"},
		"replaced":  {&role{Kind: replaced, PeerClusterId: 2}, &role{Kind: primary, PeerClusterId: 1, Succeeds: true}, "2"},
		"promoting": {&role{Kind: standby, PeerClusterId: 2}, &role{Kind: readOnly, StandbyIds: []uint64{1}}, "2"},
		"unaware":   {followed, &role{Kind: primary, PeerClusterId: 1, Succeeds: true, Forced: true}, "2"},
		"drill":     {followed, &role{Kind: primary, PeerClusterId: 1, Forced: true}, "1"},
		"fail-back": {&role{Kind: primary, PeerClusterId: 2, Succeeds: true, Epoch: 5}, &role{Kind: primary, PeerClusterId: 1, Succeeds: true, Epoch: 9}, "2"},
	} {
		one, two := fake(t, 1, c.first), fake(t, 2, c.second)
		for _, order := range [][]*fakeCluster{{one, two}, {two, one}} {
			// The result is random only after a stall of the machine, which makes the survey end early.
			for done := false; !done; {
				db, began := clientOf(t, 0, order...), time.Now()
				chosen := string(must(db.Get(ctx, "k")))
				if done = chosen == c.want || time.Since(began) < 500*time.Millisecond; done {
					equal(t, name+": "+chosen, name+": "+c.want)
				}
				db.Close()
			}
		}
	}
}

func TestTheChoiceWaitsForASilentPrimary(t *testing.T) {
	for _, other := range []*role{{Kind: standby}, {Kind: replaced}, {Kind: primary, BesidePeer: true}} {
		one := fake(t, 1, &role{Kind: primary, StandbyIds: []uint64{2}})
		one.down.Store(true)
		other.PeerClusterId, other.PeerAddresses = 1, []string{one.address}
		two := fake(t, 2, other)
		db, pinned := clientOf(t, 0, two, one), clientOf(t, 2, one, two)
		until(t, "an error that names both clusters", func() bool {
			err := errorOf(db.Put(within(t, 100*time.Millisecond), "k", nil))
			fails(t, err, kvd.ErrTimeout, "")
			return strings.Contains(fmt.Sprint(err), "cluster 2 has responded, but cluster 1")
		})
		equal(t, two.writer.Load(), nil)
		equal(t, string(must(pinned.Get(ctx, "k"))), "2")
		one.down.Store(false)
		equal(t, must(db.Put(ctx, "k", nil)), 1)
		db.Close()
		pinned.Close()
	}
}

func TestAClientMovesOnlyToASuccessor(t *testing.T) {
	pair := func(t *testing.T) (one, two *fakeCluster, db *kvd.Client) {
		one, two = fake(t, 1, &role{Kind: primary, StandbyIds: []uint64{2}}), fake(t, 2, &role{Kind: standby, PeerClusterId: 1})
		db = settled(t, one, two)
		t.Cleanup(func() { db.Close() })
		return one, two, db
	}
	// loseAWrite makes the first cluster fail during its next write, and promotes the second one.
	loseAWrite := func(one, two *fakeCluster, promoted *role) {
		hook := func() { one.down.Store(true); two.role.Store(promoted) }
		one.onWrite.Store(&hook)
	}
	awaitSurveys := func(t *testing.T, db *kvd.Client, other *fakeCluster) {
		before := other.surveys.Load()
		until(t, "two surveys", func() bool {
			fails(t, errorOf(db.Get(within(t, 200*time.Millisecond), "k")), kvd.ErrTimeout, "")
			return other.surveys.Load() >= before+2
		})
	}
	concurrently(t, map[string]func(*testing.T){
		"a planned move keeps the writer": func(t *testing.T) {
			one, two, db := pair(t)
			job := db.Job(7)
			must(job.Status(ctx))
			loseAWrite(one, two, &role{Kind: primary, PeerClusterId: 1, Succeeds: true, Epoch: 1})
			equal(t, must(db.Put(ctx, "k", nil)), 2)
			equal(t, two.writer.Load().Sequence, one.writer.Load().Sequence)
			equal(t, two.writer.Load().Token, 1)
			fails(t, errorOf(job.Status(ctx)), kvd.ErrAborted, "new primary")
		},
		"a forced move leaves an open write unknown": func(t *testing.T) {
			one, two, db := pair(t)
			loseAWrite(one, two, &role{Kind: primary, PeerClusterId: 1, Succeeds: true, Forced: true, Epoch: 1})
			fails(t, errorOf(db.Put(ctx, "k", nil)), kvd.ErrOutcomeUnknown, "new primary")
			equal(t, two.writer.Load(), nil)
			equal(t, must(db.Put(ctx, "k", nil)), 2)
		},
		"a refused write gets a fresh token": func(t *testing.T) {
			one, two, db := pair(t)
			one.role.Store(&role{Kind: replaced, PeerClusterId: 2, Forced: true, Epoch: 1})
			hook := func() { two.role.Store(&role{Kind: primary, PeerClusterId: 1, Succeeds: true, Forced: true, Epoch: 1}) }
			one.onWrite.Store(&hook)
			if _, err := db.Put(ctx, "k", nil); !errors.Is(err, kvd.ErrOutcomeUnknown) { // a survey may interrupt it
				equal(t, err, nil)
				equal(t, two.writer.Load().Token, 2)
			}
		},
		"a write waits for a promotion, and for its abort": func(t *testing.T) {
			one, two, db := pair(t)
			one.role.Store(&role{Kind: readOnly, Epoch: 1})
			together(2, func(i int) {
				if before := two.surveys.Load(); i == 0 {
					until(t, "two surveys", func() bool { return two.surveys.Load() >= before+2 })
					one.role.Store(&role{Kind: primary, StandbyIds: []uint64{2}, Epoch: 2})
				} else {
					equal(t, must(db.Put(ctx, "k", nil)), 1)
				}
			})
		},
		"a successor at another address is not used": func(t *testing.T) {
			one, _, db := pair(t)
			three := fake(t, 3, &role{Kind: primary, PeerClusterId: 1, Succeeds: true})
			one.role.Store(&role{Kind: replaced, PeerClusterId: 3, PeerAddresses: []string{three.address}, Epoch: 1})
			fails(t, errorOf(db.Put(ctx, "k", nil)), kvd.ErrFailedPrecondition, "read-only")
		},
		"a drill is not a successor": func(t *testing.T) {
			one, two, db := pair(t)
			two.role.Store(&role{Kind: primary, PeerClusterId: 1, Forced: true, Epoch: 1})
			one.down.Store(true)
			awaitSurveys(t, db, two)
		},
		"a predecessor is not a successor": func(t *testing.T) {
			one := fake(t, 1, &role{Kind: primary, PeerClusterId: 2, Succeeds: true, Forced: true, Epoch: 9})
			two := fake(t, 2, &role{Kind: primary, PeerClusterId: 1, Succeeds: true, Epoch: 5})
			db := settled(t, one, two)
			defer db.Close()
			one.down.Store(true)
			awaitSurveys(t, db, two)
		},
		"a reader leaves a standby": func(t *testing.T) {
			one, two := fake(t, 1, &role{Kind: standby, PeerClusterId: 2}), fake(t, 2, &role{Kind: primary, StandbyIds: []uint64{1}})
			two.down.Store(true)
			db := settled(t, one, two)
			defer db.Close()
			two.down.Store(false)
			until(t, "the move", func() bool { return string(must(db.Get(ctx, "k"))) == "2" })
		},
		"the address of an unrelated cluster is dropped": func(t *testing.T) {
			one, two := fake(t, 1, &role{Kind: primary}), fake(t, 2, &role{Kind: primary})
			db := settled(t, one, two)
			defer db.Close()
			hook := func() { one.down.Store(true) }
			one.onWrite.Store(&hook)
			together(2, func(i int) {
				if i == 0 {
					until(t, "a survey", func() bool { return one.down.Load() && one.surveys.Load() >= 3 })
					one.down.Store(false)
				} else {
					equal(t, must(db.Put(ctx, "k", nil)), 1)
				}
			})
		},
		"an unknown cluster ID is refused": func(t *testing.T) {
			db := clientOf(t, 3, fake(t, 1, nil), fake(t, 2, nil))
			defer db.Close()
			fails(t, errorOf(db.Get(ctx, "k")), kvd.ErrFailedPrecondition, "cluster 3")
		}})
}
