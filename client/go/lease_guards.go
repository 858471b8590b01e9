package kvd

import (
	"context"
	"sync"
	"time"

	"kvd/internal/session"
)

const (
	guardInterval = 500 * time.Millisecond
	guardKeysMax  = 256
)

type guard struct {
	lease   *Lease
	key     string
	version uint64
	lost    func()
}

// A guardSet has the active guards of a client. It is safe for concurrent use.
type guardSet struct {
	mutex  sync.Mutex
	active map[*guard]bool
}

func (s *guardSet) add(g *guard) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.active == nil {
		s.active = map[*guard]bool{}
	}
	s.active[g] = true
}

func (s *guardSet) remove(g *guard) (wasActive bool) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	wasActive = s.active[g]
	delete(s.active, g)
	return wasActive
}

// alive removes the guards whose leases have ended, and returns the others.
func (s *guardSet) alive() (guards []*guard) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for g := range s.active {
		if g.lease.Alive() {
			guards = append(guards, g)
		} else {
			delete(s.active, g)
		}
	}
	return guards
}

func (k *leaseKeeper) checkGuards(ctx context.Context) {
	for _, part := range chunks(k.guards.alive(), guardKeysMax) {
		keys := make([]string, len(part))
		for i, g := range part {
			keys[i] = g.key
		}
		entries, _ := k.client.GetEntries(session.Urgent(ctx), keys) // the next round retries
		for i, entry := range entries {
			if (entry == nil || entry.Version != part[i].version) && k.guards.remove(part[i]) {
				part[i].lost()
			}
		}
	}
}
