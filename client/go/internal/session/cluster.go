package session

import (
	"context"
	"sync/atomic"
)

// A cluster holds the state that is valid in one cluster only. A move replaces it as a whole, so a
// late response of the former cluster cannot affect the new one. It is safe for concurrent use.
type cluster struct {
	routing     *routing
	login       login
	provisional bool // it has all configured addresses, and the first survey must replace it

	id           atomic.Uint64 // 0 until the first response
	token        atomic.Uint64 // the highest timestamp seen
	tokenExpires atomic.Int64  // the time after Session.began at which a write needs a new token

	ctx        context.Context // ends with the next move, and with it all attempts at this cluster
	leave      context.CancelFunc
	history    context.Context // see Session.History
	endHistory context.CancelFunc
}

func (s *Session) newCluster(id uint64, addresses []string) *cluster {
	c := &cluster{routing: newRouting(addresses)}
	c.id.Store(id)
	c.ctx, c.leave = context.WithCancel(s.ctx)
	c.history, c.endHistory = context.WithCancel(context.Background())
	return c
}

// History returns a context that ends when the session moves to a cluster that may lack
// acknowledged writes. Leases are then lost, and open writes cannot be retried.
func (s *Session) History() context.Context { return s.cluster.Load().history }

// hasAlternative reports whether a request that leaves a frozen store has another one to go to.
func (s *Session) hasAlternative(c *cluster) bool {
	return c.routing.hasSeveralStores() || len(s.scouts) > 0
}

// A Pin keeps calls at the cluster that has responded to the first of them. The IDs of jobs and bulk
// changes need one, because they denote other objects in another cluster. A nil Pin has no effect.
type Pin struct{ clusterID atomic.Uint64 }

func (p *Pin) set(c *cluster) {
	if p != nil {
		p.clusterID.CompareAndSwap(0, c.id.Load())
	}
}

func (p *Pin) excludes(c *cluster) bool {
	return p != nil && p.clusterID.Load() != 0 && p.clusterID.Load() != c.id.Load()
}

// HasLeft reports whether the session has moved away from the cluster of the pin.
func (s *Session) HasLeft(p *Pin) bool { return p.excludes(s.cluster.Load()) }
