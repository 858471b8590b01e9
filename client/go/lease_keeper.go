package kvd

import (
	"context"
	"errors"
	"sync"
	"time"

	pb "kvd/kvdpb"
)

const (
	renewalTick      = 50 * time.Millisecond
	renewalTimeout   = 2500 * time.Millisecond
	renewalLeasesMax = 10_000
	cleanupTimeout   = 5 * time.Second // allows for a second attempt after a frozen store
)

// leaseKeeper renews all leases of a client in shared requests, and checks their guards.
type leaseKeeper struct {
	client *Client
	guards guardSet
	pool   leasePool

	mutex     sync.Mutex
	leases    map[uint64][]*Lease // a lease can be adopted repeatedly; nil before the first one
	abandoned map[uint64]bool     // the leases that are being revoked in the background
	closed    bool
}

func (k *leaseKeeper) add(lease *Lease) bool {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	if k.closed {
		return false
	}
	if k.leases == nil {
		k.leases, k.abandoned = map[uint64][]*Lease{}, map[uint64]bool{}
		k.repeat(renewalTick, k.renewDue)
		k.repeat(guardInterval, k.checkGuards)
		k.repeat(leaseIdleMax/4, k.pool.revokeIdle)
	}
	k.leases[lease.id] = append(k.leases[lease.id], lease)
	return true
}

func (k *leaseKeeper) repeat(interval time.Duration, task func(context.Context)) {
	k.client.session.Go(func(ctx context.Context) {
		for k.client.session.Sleep(ctx, interval, "") == nil {
			task(ctx)
		}
	})
}

func (k *leaseKeeper) remove(id uint64) []*Lease {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	leases := k.leases[id]
	delete(k.leases, id)
	return leases
}

func endLeases(leases []*Lease) {
	for _, lease := range leases {
		lease.expiry.Stop()
		lease.end()
	}
}

func (k *leaseKeeper) abandon(lease *Lease) {
	endLeases(k.remove(lease.id))
	k.mutex.Lock()
	defer k.mutex.Unlock()
	k.abandoned[lease.id] = true
	k.client.session.Go(func(context.Context) {
		_ = lease.Close() // after a failure, the lease expires
		k.mutex.Lock()
		defer k.mutex.Unlock()
		delete(k.abandoned, lease.id)
	})
}

// sweep forgets the leases that are no longer alive, and finds those that need a renewal.
func (k *leaseKeeper) sweep() (due, lost []*Lease, timeout time.Duration) {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	timeout = renewalTimeout
	for id, leases := range k.leases {
		alive := leases[:0]
		for _, lease := range leases {
			if !lease.Alive() {
				lost = append(lost, lease)
				continue
			}
			alive, timeout = append(alive, lease), shorter(timeout, lease.ttl/4)
			if lease.renews && lease.age() >= lease.ttl/4 {
				due = append(due, lease)
			}
		}
		if k.leases[id] = alive; len(alive) == 0 {
			delete(k.leases, id)
		}
	}
	return due, lost, timeout
}

func (k *leaseKeeper) renewDue(context.Context) {
	ctx := k.client.session.History() // a renewal must not follow a forced promotion
	due, lost, timeout := k.sweep()
	endLeases(lost)
	for _, lease := range lost {
		if lease.renews {
			k.client.session.Logf("lease %d is lost: it has expired, was revoked, or a promotion was forced", lease.id)
		}
	}
	for _, part := range chunks(due, renewalLeasesMax) {
		k.renew(ctx, part, timeout)
	}
}

func (k *leaseKeeper) renew(ctx context.Context, leases []*Lease, timeout time.Duration) {
	request, asked := &pb.LeaseRequest{Action: pb.LeaseRequest_KEEP_ALIVE}, time.Now()
	for _, lease := range leases {
		request.LeaseIds = append(request.LeaseIds, lease.id)
	}
	attempt, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	states, err := k.client.lease(attempt, request)
	// One lease that the user may no longer renew must not make the others expire.
	if errors.Is(err, ErrPermissionDenied) && len(leases) > 1 {
		k.renew(ctx, leases[:len(leases)/2], timeout)
		k.renew(ctx, leases[len(leases)/2:], timeout)
	}
	if len(states) != len(leases) {
		return
	}
	for i, lease := range leases {
		if states[i].TtlMs == 0 {
			lease.end()
		} else if lease.Alive() {
			lease.renewedAt.Store(&asked)
			lease.expiry.Reset(lease.remaining())
		}
	}
}

// stop ends all leases locally, and returns the IDs to revoke.
func (k *leaseKeeper) stop() (ids []uint64) {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	if k.closed {
		return nil
	}
	for id := range k.abandoned {
		ids = append(ids, id)
	}
	for id, leases := range k.leases {
		endLeases(leases)
		if leases[len(leases)-1].renews {
			ids = append(ids, id)
		}
	}
	k.closed, k.leases = true, nil
	return ids
}

func (k *leaseKeeper) close() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	ids, results := k.stop(), make(chan error)
	for _, id := range ids {
		go func(id uint64) { results <- k.client.Revoke(ctx, id) }(id)
	}
	for range ids {
		err = firstError(err, <-results)
	}
	return err
}
