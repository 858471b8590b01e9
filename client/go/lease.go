package kvd

import (
	"context"
	"sync/atomic"
	"time"

	"kvd/internal/session"
	pb "kvd/kvdpb"
)

const defaultLeaseTTL = 10 * time.Second

// LeaseOptions configure a lease.
type LeaseOptions struct {
	TTL       time.Duration // from 1 second to 1 day; the default is 10 seconds
	ID        uint64        // adopts the lease with this ID and TTL, if there is one; the default is random
	NoRenewal bool          // lets the lease expire after its TTL
}

// A Lease deletes its keys when it ends. It is safe for concurrent use.
type Lease struct {
	client    *Client
	id        uint64
	ttl       time.Duration
	renews    bool
	renewedAt atomic.Pointer[time.Time] // the start of the last successful request
	expiry    *time.Timer
	ctx       context.Context
	end       context.CancelFunc

	// These belong to the pool, or to the borrower of the lease.
	holds     int
	idleSince time.Time
}

// Grant creates a lease, and renews it until it is revoked or the client is closed.
func (c *Client) Grant(ctx context.Context, o LeaseOptions) (*Lease, error) {
	l := &Lease{client: c, id: o.ID, ttl: o.TTL, renews: !o.NoRenewal}
	if l.id == 0 {
		l.id = session.Random()>>1 | 1 // chosen here, so that a retry grants no second lease
	}
	if l.ttl == 0 {
		l.ttl = defaultLeaseTTL
	}
	ms, err := millis(l.ttl, "TTL")
	// Retries may have used up the time for which the lease is certain; granting again renews it.
	// The same applies after a forced promotion, which may have lost the first grant.
	var history context.Context
	for round := 0; err == nil && round < 2 && (round == 0 || l.age() > l.ttl/2 || history.Err() != nil); round++ {
		asked := time.Now()
		history = c.session.History()
		l.renewedAt.Store(&asked)
		_, err = c.lease(ctx, &pb.LeaseRequest{Action: pb.LeaseRequest_GRANT, LeaseIds: []uint64{l.id}, TtlMs: ms})
	}
	if err != nil {
		return nil, err
	}
	l.ctx, l.end = context.WithCancel(history)
	l.expiry = time.AfterFunc(l.remaining(), l.end)
	if !c.keeper.add(l) {
		endLeases([]*Lease{l})
		return nil, ErrClosed
	}
	return l, nil
}

func (c *Client) lease(ctx context.Context, request *pb.LeaseRequest) ([]*pb.LeaseResponse_Lease, error) {
	response, err := session.Execute[*pb.LeaseResponse](session.Urgent(ctx), c.session, "", request)
	return response.GetLeases(), err
}

func (l *Lease) age() time.Duration { return time.Since(*l.renewedAt.Load()) }

// remaining allows for a store whose clock is 5% faster.
func (l *Lease) remaining() time.Duration { return l.ttl - l.ttl/20 - l.age() }

// ID identifies the lease in WithLease.
func (l *Lease) ID() uint64 { return l.id }

// Alive reports whether the lease has not expired by this machine's clock, and is not known to have
// been revoked, or lost in a forced promotion.
func (l *Lease) Alive() bool { return l.ctx.Err() == nil && l.remaining() > 0 }

// Context returns a context that is cancelled when the lease is no longer alive.
func (l *Lease) Context() context.Context { return l.ctx }

// Close revokes the lease. It takes no context, so that it also works after a cancellation, and
// tries for the shorter of the TTL and Config.Timeout. If it fails, the lease expires.
func (l *Lease) Close() error {
	timeout := time.Until(l.client.session.Deadline(context.Background()))
	ctx, cancel := context.WithTimeout(context.Background(), shorter(timeout, l.ttl))
	defer cancel()
	return l.client.Revoke(ctx, l.id)
}

// Abandon is Close in the background. Client.Close waits briefly for it.
func (l *Lease) Abandon() { l.client.keeper.abandon(l) }

// Revoke ends a lease of any client, and deletes its keys.
func (c *Client) Revoke(ctx context.Context, id uint64) error {
	// The context may be the lease's own, so the lease ends locally only after the request.
	defer endLeases(c.keeper.remove(id))
	_, err := c.lease(ctx, &pb.LeaseRequest{Action: pb.LeaseRequest_REVOKE, LeaseIds: []uint64{id}})
	return err
}

// LeaseInfo describes a lease of any client.
type LeaseInfo struct {
	ID             uint64
	TTL, Remaining time.Duration
	Keys           []string
}

// Leases returns all leases, without their keys.
func (c *Client) Leases(ctx context.Context) ([]LeaseInfo, error) {
	return c.showLeases(ctx, &pb.LeaseRequest{})
}

// LeaseInfo returns a lease with up to 1,000 of its keys, or nil if it has ended.
func (c *Client) LeaseInfo(ctx context.Context, id uint64) (*LeaseInfo, error) {
	found, err := c.showLeases(ctx, &pb.LeaseRequest{LeaseIds: []uint64{id}, Keys: true})
	if len(found) == 0 || found[0].TTL == 0 {
		return nil, err
	}
	return &found[0], nil
}

func (c *Client) showLeases(ctx context.Context, request *pb.LeaseRequest) (infos []LeaseInfo, _ error) {
	leases, err := c.lease(ctx, request)
	for _, lease := range leases {
		info := LeaseInfo{ID: lease.LeaseId, TTL: fromMillis(lease.TtlMs), Remaining: fromMillis(lease.LeftMs)}
		for _, key := range lease.Keys {
			info.Keys = append(info.Keys, string(key))
		}
		infos = append(infos, info)
	}
	return infos, err
}

// Guard calls lost if the key no longer has this version while the lease is alive, as after a delete
// or a restore. The client checks twice a second, until stop is called. lost must not block.
func (l *Lease) Guard(key string, version uint64, lost func()) (stop func()) {
	g := &guard{lease: l, key: key, version: version, lost: lost}
	l.client.keeper.guards.add(g)
	return func() { l.client.keeper.guards.remove(g) }
}
