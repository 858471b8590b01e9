package clients

// What clientv3 sees when nodes are killed. Each test ends with all nodes up.

import (
	"context"
	"fmt"
	"testing"
	"time"

	"../harness"
	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/etcdserver/api/v3rpc/rpctypes"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
)

// kill returns the function that starts the nodes again, which also runs at the test's end.
func (f *fixture) kill(nodes ...int) (restart func()) {
	for _, node := range nodes {
		harness.Do("kill", node%len(conns))
	}
	restart = func() {
		for _, node := range nodes {
			harness.Do("start", node%len(conns))
		}
		nodes = nil
		harness.AwaitHealth(conns)
	}
	f.Cleanup(restart)
	return restart
}

func TestFaultLeasesSurviveTheLeader(t *testing.T) {
	f := begin(t)
	leader := harness.Leader(conns)
	// The lease that is kept is the older and the shorter one: without keep-alives it ends first.
	kept, left := must(f.c.Grant(f.ctx, 10)).ID, must(f.c.Grant(f.ctx, 11)).ID
	f.put("kept", "", clientv3.WithLease(kept))
	revision := f.put("left", "", clientv3.WithLease(left))
	holder := f.at(leader)
	renewals := must(holder.KeepAlive(f.ctx, kept))
	<-renewals
	watch := holder.Watch(f.ctx, f.prefix, clientv3.WithPrefix(), clientv3.WithRev(revision+1))
	holder.SetEndpoints(harness.Endpoints...) // its streams stay at the leader
	restart := f.kill(leader)
	f.equal(f.events(watch, 1), []string{"DELETE left="})
	restart()
	f.equal(f.list(""), []string{"kept="})
	must(f.c.Revoke(f.ctx, kept))
	for range renewals { // the client closes the channel when it hears that the lease is gone
	}
	harness.Must(f.ctx.Err())
}

func TestFaultAllSurvivesTheLossOfAllNodes(t *testing.T) {
	f := begin(t)
	lease := must(f.c.Grant(f.ctx, 300)).ID
	compacted := f.put("a", "1", clientv3.WithLease(lease))
	must(f.c.Compact(f.ctx, compacted))
	revision := f.put("b", "2")
	watch := f.c.Watch(f.ctx, f.prefix, clientv3.WithPrefix(), clientv3.WithRev(compacted))
	f.equal(f.events(watch, 2), []string{"PUT a=1", "PUT b=2"})
	f.kill(0, 1, 2)()
	f.equal(f.list("", clientv3.WithRev(compacted)), []string{"a=1"})
	f.equal(errorOf(f.c.Get(f.ctx, "a", clientv3.WithRev(compacted-1))), rpctypes.ErrCompacted)
	f.equal(must(f.c.Revoke(f.ctx, lease)).Header.Revision, revision+1)
	f.equal(f.events(watch, 1), []string{"DELETE a="})
}

func TestFaultNodeWithoutALeader(t *testing.T) {
	f := begin(t)
	f.awaitRevision(f.put("key", "1"))
	survivor := harness.Leader(conns) + 1
	c, conn, required := f.at(survivor), conns[survivor%len(conns)], clientv3.WithRequireLeader(f.ctx)
	patient, strict := c.Watch(f.ctx, f.prefix+"key"), c.Watch(required, f.prefix+"key")
	renewals := must(pb.NewLeaseClient(conn).LeaseKeepAlive(required))
	harness.Must(renewals.Send(&pb.LeaseKeepAliveRequest{ID: f.lease()}))
	must(renewals.Recv())
	// A store knows the members once it has heard the controller; the client retries until then.
	must(c.MemberList(f.ctx))
	restart := f.kill(survivor+1, survivor+2)

	ended := <-strict
	f.equal(ended.Err(), rpctypes.ErrNoLeader)
	f.fails(errorOf(renewals.Recv()), rpctypes.ErrGRPCNoLeader)
	f.fails(errorOf(pb.NewKVClient(conn).Put(required, &pb.PutRequest{Key: []byte("a")})),
		rpctypes.ErrGRPCNoLeader)
	f.fails(errorOf(must(pb.NewWatchClient(conn).Watch(required)).Recv()), rpctypes.ErrGRPCNoLeader)
	status := must(c.Status(f.ctx, c.Endpoints()[0]))
	f.equal(fmt.Sprint(status.Leader, status.Errors), "0 [etcdserver: no leader]")
	f.equal(must(c.Get(f.ctx, f.prefix+"key", clientv3.WithSerializable())).Count, int64(1))
	f.equal(len(must(c.MemberList(f.ctx)).Members), len(conns))
	brief, cancel := context.WithTimeout(f.ctx, 300*time.Millisecond)
	defer cancel()
	if errorOf(c.Get(brief, f.prefix+"key")) == nil {
		t.Error("a linearizable read succeeds without a majority")
	}

	restart()
	must(c.Put(f.ctx, f.prefix+"key", "2"))
	f.equal(f.events(patient, 1), []string{"PUT key=2"})
}
