package clients

// The services Lock, Election, Cluster and Maintenance.

import (
	"context"
	"fmt"
	"sort"
	"testing"

	"../harness"
	"go.etcd.io/etcd/clientv3"
	election "go.etcd.io/etcd/etcdserver/api/v3election/v3electionpb"
	lock "go.etcd.io/etcd/etcdserver/api/v3lock/v3lockpb"
	"go.etcd.io/etcd/etcdserver/api/v3rpc/rpctypes"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func (f *fixture) lease() int64 { return int64(must(f.c.Grant(f.ctx, 300)).ID) }

func TestLockServicePassesTheLockOn(t *testing.T) {
	f := begin(t)
	name := []byte(f.prefix + "lock")
	held := make(chan string, 3)
	var leases []int64
	keyOf := func(i int) string { return fmt.Sprintf("%s/%x", name, leases[i]) }
	for i, conn := range conns {
		leases = append(leases, f.lease())
		client, request := lock.NewLockClient(conn), &lock.LockRequest{Name: name, Lease: leases[i]}
		go func() { held <- string(must(client.Lock(f.ctx, request)).Key) }()
		f.awaitKeys("lock/", i+1)
	}
	f.equal(<-held, keyOf(0))
	client := lock.NewLockClient(conns[1])
	again := must(client.Lock(f.ctx, &lock.LockRequest{Name: name, Lease: leases[0]}))
	f.equal(string(again.Key), keyOf(0))
	f.equal(len(held), 0)
	must(client.Unlock(f.ctx, &lock.UnlockRequest{Key: again.Key}))
	f.equal(<-held, keyOf(1))
	must(f.c.Revoke(f.ctx, clientv3.LeaseID(leases[1])))
	f.equal(<-held, keyOf(2))
	want := rpctypes.ErrGRPCLeaseNotFound
	if harness.OnEtcd { // etcd 3.4.23 loses the code in this service
		want = status.Error(codes.Unknown, rpctypes.ErrLeaseNotFound.Error())
	}
	f.fails(errorOf(client.Lock(f.ctx, &lock.LockRequest{Name: name, Lease: leases[1]})), want)
}

func TestLockServiceForgetsWaitersThatAreGone(t *testing.T) {
	f := begin(t)
	client, name := lock.NewLockClient(conns[0]), []byte(f.prefix+"lock")
	holder := must(client.Lock(f.ctx, &lock.LockRequest{Name: name})) // the server grants a lease
	ended := make(chan error)
	wait := func(ctx context.Context, lease int64) {
		go func() { ended <- errorOf(client.Lock(ctx, &lock.LockRequest{Name: name, Lease: lease})) }()
		f.awaitKeys("lock/", 2)
	}
	ctx, cancel := context.WithCancel(f.ctx)
	wait(ctx, f.lease())
	cancel()
	f.equal(status.Code(<-ended), codes.Canceled)
	f.awaitKeys("lock/", 1)

	lease := f.lease()
	wait(f.ctx, lease)
	must(f.c.Revoke(f.ctx, clientv3.LeaseID(lease)))
	must(client.Unlock(f.ctx, &lock.UnlockRequest{Key: holder.Key}))
	// etcd 3.4.23 does not look at the waiter's key again, and so has two holders.
	if err := <-ended; err == nil && !harness.OnEtcd {
		t.Error("a waiter without a lease has got the lock")
	}
}

func TestElectionService(t *testing.T) {
	f := begin(t)
	at := func(node int) election.ElectionClient { return election.NewElectionClient(conns[node]) }
	name := &election.LeaderRequest{Name: []byte(f.prefix + "election")}
	campaign := func(node int, value string) *election.LeaderKey {
		return must(at(node).Campaign(f.ctx, &election.CampaignRequest{Name: name.Name,
			Lease: f.lease(), Value: []byte(value)})).Leader
	}
	proclaim := func(leader *election.LeaderKey) error {
		return errorOf(at(1).Proclaim(f.ctx, &election.ProclaimRequest{Leader: leader, Value: []byte("b")}))
	}
	f.fails(errorOf(at(0).Leader(f.ctx, name)), status.Error(codes.Unknown, "election: no leader"))
	observed := must(at(2).Observe(f.ctx, name))
	next := func() string { return string(must(observed.Recv()).Kv.Value) }
	first := campaign(0, "a")
	f.equal(next(), "a")
	kv := must(at(1).Leader(f.ctx, name)).Kv
	f.equal(*first, election.LeaderKey{Name: name.Name, Key: kv.Key, Rev: kv.CreateRevision,
		Lease: kv.Lease})
	won := make(chan *election.LeaderKey)
	go func() { won <- campaign(1, "c") }()
	f.awaitKeys("election/", 2)
	f.equal(proclaim(first), nil)
	f.equal(next(), "b")
	must(at(2).Resign(f.ctx, &election.ResignRequest{Leader: first}))
	<-won
	f.equal(next(), "c")
	f.fails(proclaim(first), status.Error(codes.Unknown, "election: not leader"))
	f.fails(proclaim(nil), status.Error(codes.Unknown, `"leader" field must be provided`))
}

func TestClientFindsAllNodesFromOne(t *testing.T) {
	f := begin(t)
	c := f.at(1)
	harness.Must(c.Sync(f.ctx))
	var want []string
	for _, endpoint := range harness.Endpoints {
		want = append(want, "http://"+endpoint)
	}
	got := c.Endpoints()
	sort.Strings(got)
	sort.Strings(want)
	f.equal(got, want)
	for _, member := range must(c.MemberList(f.ctx)).Members {
		f.equal(must(c.Status(f.ctx, member.ClientURLs[0])).Header.MemberId, member.ID)
	}
}

func TestHashesAreEqualBetweenNodes(t *testing.T) {
	f := begin(t)
	hashes := map[uint32]bool{}
	revisions := []int64{f.put("a", "1"), f.put("a", "2")}
	f.awaitRevision(f.put("a", "3"))
	for _, revision := range revisions {
		for _, endpoint := range harness.Endpoints {
			hashes[must(f.c.HashKV(f.ctx, endpoint, revision)).Hash] = true
		}
	}
	f.equal(len(hashes), len(revisions))
	f.equal(errorOf(f.c.HashKV(f.ctx, harness.Endpoints[0], 1<<50)), rpctypes.ErrFutureRev)
}

func TestOnlyTheLeaderMovesLeadership(t *testing.T) {
	f := begin(t)
	move := func(node int, id uint64) error {
		return errorOf(pb.NewMaintenanceClient(conns[node]).MoveLeader(f.ctx,
			&pb.MoveLeaderRequest{TargetID: id}))
	}
	// A busy machine may cause an election at any time, so each answer is waited for.
	f.until("a follower refuses", func() bool {
		follower := (harness.Leader(conns) + 1) % len(conns)
		return rpctypes.Error(move(follower, 12345)) == rpctypes.ErrNotLeader
	})
	f.until("an unknown member is refused", func() bool {
		return rpctypes.Error(move(harness.Leader(conns), 12345)) == rpctypes.ErrBadLeaderTransferee
	})
	f.until("the leadership has moved", func() bool {
		leader := harness.Leader(conns)
		next := (leader + 1) % len(conns)
		return move(leader, harness.Status(conns[next]).GetHeader().GetMemberId()) == nil &&
			harness.Leader(conns) == next
	})
	harness.AwaitHealth(conns)
}
