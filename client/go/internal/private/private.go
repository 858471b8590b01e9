// Package private passes unexported functions of package kvd to the other packages of the module,
// so that they do not become a part of its API. Package kvd sets the variables when it is
// initialised. This package cannot import its types, so each user asserts the documented one.
package private

import pb "kvd/kvdpb"

// A Planner sends a request with the given plan, and returns the plan of the response.
type Planner func(*pb.TransactionPlan) (*pb.TransactionPlan, error)

var (
	// Session is a func(*kvd.Client) *session.Session.
	Session any
	// BorrowLease is a func(*kvd.Client, context.Context, time.Duration) (*kvd.Lease, bool, error).
	BorrowLease any
	// ReturnLease is a func(*kvd.Lease).
	ReturnLease any
	// Condition is a func(*pb.Condition) kvd.Condition.
	Condition any
	// FollowPlan is a func(*kvd.Txn, Planner) error.
	FollowPlan any
)
