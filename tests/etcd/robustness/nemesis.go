package robustness

import (
	"context"
	"math/rand"
	"time"

	"../harness"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"google.golang.org/grpc"
)

// A nemesis causes one fault at a time, and ends it.
type nemesis struct {
	*rand.Rand
	conns []*grpc.ClientConn
}

var faults = []func(n *nemesis, leader, follower int){
	func(n *nemesis, leader, _ int) { n.interrupt("kill", "start", leader) },
	func(n *nemesis, leader, _ int) { n.interrupt("pause", "resume", leader) },
	func(n *nemesis, leader, _ int) { n.interrupt("cut", "heal", leader) },
	(*nemesis).moveLeader,
	func(n *nemesis, _, follower int) { n.interrupt("kill", "start", follower) },
	func(n *nemesis, _, follower int) { n.interrupt("pause", "resume", follower) },
	func(n *nemesis, _, follower int) { n.interrupt("cut", "heal", follower) },
	func(n *nemesis, _, _ int) { n.interrupt("kill", "start", n.Perm(len(n.conns))...) },
}

// round causes each fault once, in a random order. After each, all nodes must serve again.
func (n *nemesis) round() {
	for _, i := range n.Perm(len(faults)) {
		n.letRun(500 * time.Millisecond)
		leader := harness.Leader(n.conns)
		faults[i](n, leader, (leader+1+n.Intn(len(n.conns)-1))%len(n.conns))
		harness.AwaitHealth(n.conns)
	}
}

// letRun gives the clients between half of the time and all of it.
func (n *nemesis) letRun(most time.Duration) {
	time.Sleep(most/2 + time.Duration(n.Int63n(int64(most/2))))
}

func (n *nemesis) interrupt(begin, end string, nodes ...int) {
	for _, node := range nodes {
		harness.Do(begin, node)
	}
	n.letRun(3 * time.Second / time.Duration(len(nodes))) // of one node: longer than an election
	for _, node := range nodes {
		harness.Do(end, node)
	}
}

// moveLeader may fail: the leader may have changed meanwhile.
func (n *nemesis) moveLeader(leader, follower int) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	_, _ = pb.NewMaintenanceClient(n.conns[leader]).MoveLeader(ctx,
		&pb.MoveLeaderRequest{TargetID: harness.Status(n.conns[follower]).GetHeader().GetMemberId()})
}
