// Package kvd is the client of kvd, a sharded and replicated key-value store.
//
// Keys are strings of arbitrary bytes. Versions and timestamps are Unix milliseconds << 18, plus a
// counter. A call retries through failures until its context ends, or for Config.Timeout if the
// context has no deadline. Each write is applied at most once.
package kvd

import (
	"context"
	"time"

	"kvd/internal/session"
	pb "kvd/kvdpb"
)

// A Client is a connection to a cluster. Goroutines should share one, because concurrent calls
// share messages.
type Client struct {
	session *session.Session
	keeper  leaseKeeper
}

// Connect validates the configuration. The first call opens a connection.
func Connect(config Config) (*Client, error) {
	settings, err := config.settings()
	if err != nil {
		return nil, err
	}
	c := &Client{session: session.New(settings)}
	c.keeper.client = c
	return c, nil
}

// Close revokes the leases that the client renews, which releases its locks. It then fails all
// calls with ErrClosed, and ends the client's goroutines. After an error, the leases expire instead.
func (c *Client) Close() error {
	defer c.session.Close()
	return c.keeper.close()
}

// Health is the result of "kvctl health".
type Health struct {
	Healthy  bool // the report is complete, and has only notices
	Problems []*pb.ListTroublesResponse_Trouble
}

// Health returns the problems of the cluster.
func (c *Client) Health(ctx context.Context) (Health, error) {
	method := session.Method{Name: "Cluster/ListTroubles", Takes: 8 * time.Second}
	response, err := session.Call[pb.ListTroublesResponse](ctx, c.session, method, &pb.ListTroublesRequest{})
	health := Health{response.GetWhole(), response.GetTroubles()}
	for _, problem := range health.Problems {
		health.Healthy = health.Healthy && problem.Severity == pb.ListTroublesResponse_Trouble_NOTICE
	}
	return health, err
}

// Status describes a cluster.
type Status struct {
	ClusterID      uint64
	ClusterVersion uint32
	Stores         []*pb.ListStoresResponse_Store
	Groups         []*pb.ListGroupsResponse_Group
}

// Status returns the stores and groups of the cluster.
func (c *Client) Status(ctx context.Context) (Status, error) {
	store, err := session.Call[pb.StatusResponse](ctx, c.session,
		session.Method{Name: "Cluster/Status"}, &pb.StatusRequest{})
	if err != nil {
		return Status{}, err
	}
	stores, err := session.Call[pb.ListStoresResponse](ctx, c.session,
		session.Method{Name: "Controller/ListStores"}, &pb.ListStoresRequest{})
	if err != nil {
		return Status{}, err
	}
	groups, err := session.Call[pb.ListGroupsResponse](ctx, c.session,
		session.Method{Name: "Controller/ListGroups"}, &pb.ListGroupsRequest{})
	return Status{store.ClusterId, store.ClusterVersion, stores.Stores, groups.GetGroups()}, err
}

const counterBits = 18

// TimeOf returns the time of a version or timestamp, on the cluster's clock.
func TimeOf(timestamp uint64) time.Time { return time.UnixMilli(int64(timestamp >> counterBits)) }
