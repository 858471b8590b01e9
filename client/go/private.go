package kvd

import (
	"kvd/internal/private"
	"kvd/internal/session"
	pb "kvd/kvdpb"
)

func init() {
	private.Session = func(c *Client) *session.Session { return c.session }
	private.BorrowLease = (*Client).borrowLease
	private.ReturnLease = (*Lease).returnToPool
	private.Condition = func(message *pb.Condition) Condition { return Condition{message} }
	private.FollowPlan = (*Txn).followPlan
}
