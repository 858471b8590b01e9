package recipes

import (
	"context"
	"time"

	"kvd"
	"kvd/internal/errs"
	pb "kvd/kvdpb"
)

// A Leader is the holder of a lock: a program becomes a candidate by calling Acquire with an Owner.
// The zero value means that there is no leader.
type Leader struct {
	Number int64
	Owner  string
}

// CurrentLeader returns the leader of an election.
func CurrentLeader(ctx context.Context, db *kvd.Client, name string) (Leader, error) {
	return AwaitLeader(ctx, db, name, Leader{Number: -1}, NoWait)
}

// AwaitLeader waits until CurrentLeader differs from known. maxWait is as in Options.
func AwaitLeader(ctx context.Context, db *kvd.Client, name string, known Leader, maxWait time.Duration) (Leader, error) {
	if err := checkName(name); err != nil {
		return Leader{}, err
	}
	// The first request does not wait, because the store compares only the number.
	request, until := &pb.GetLeaderRequest{Name: []byte(name)}, waitUntil(maxWait)
	for {
		response, err := execute[*pb.GetLeaderResponse](ctx, db, name, request)
		leader := Leader{int64(response.GetNumber()), string(response.GetOwner())}
		if err != nil || leader != known {
			return leader, err
		} else if isLast(request.Wait, until) {
			return leader, errs.New(kvd.ErrWaitTimeout, "the leader of %q has not changed", name)
		}
		request.OtherThan, request.Wait = response.Number, nextWait(ctx, until)
	}
}
