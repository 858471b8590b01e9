package kvd

import (
	"context"
	"sync"
	"time"
)

const (
	leaseIdleMax = 2 * time.Second
	// A store may keep a record of each key that a lease has had, until the lease ends.
	leaseHoldsMax = 1000
)

// A leasePool has the leases without keys that locks and queues reuse, which saves two requests for
// each hold. The keeper renews them like any others. It is safe for concurrent use.
type leasePool struct {
	mutex sync.Mutex
	idle  map[time.Duration][]*Lease // by TTL, in the order of their return
}

// borrowLease returns a lease without keys for the caller's exclusive use, and whether it has been
// used before. The caller must return, close or abandon it.
func (c *Client) borrowLease(ctx context.Context, ttl time.Duration) (_ *Lease, reused bool, _ error) {
	if ttl == 0 {
		ttl = defaultLeaseTTL
	}
	for lease := c.keeper.pool.pop(ttl); lease != nil; lease = c.keeper.pool.pop(ttl) {
		if lease.ctx.Err() == nil && lease.age() < ttl/2 {
			return lease, true, nil
		}
		lease.Abandon()
	}
	lease, err := c.Grant(ctx, LeaseOptions{TTL: ttl})
	return lease, false, err
}

// pop prefers the lease that was returned last, so that surplus leases become idle.
func (p *leasePool) pop(ttl time.Duration) *Lease {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	leases := p.idle[ttl]
	if len(leases) == 0 {
		return nil
	}
	p.idle[ttl] = leases[:len(leases)-1]
	return leases[len(leases)-1]
}

// returnToPool requires that the lease has no key, and that no request in flight can give it one.
func (l *Lease) returnToPool() {
	if l.holds++; l.holds >= leaseHoldsMax {
		l.Abandon()
		return
	}
	p := &l.client.keeper.pool
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.idle == nil {
		p.idle = map[time.Duration][]*Lease{}
	}
	l.idleSince, p.idle[l.ttl] = time.Now(), append(p.idle[l.ttl], l)
}

func (p *leasePool) revokeIdle(context.Context) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	for ttl, leases := range p.idle {
		for ; len(leases) > 0 && time.Since(leases[0].idleSince) >= leaseIdleMax; leases = leases[1:] {
			leases[0].Abandon()
		}
		if p.idle[ttl] = leases; len(leases) == 0 {
			delete(p.idle, ttl)
		}
	}
}
