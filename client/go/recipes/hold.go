package recipes

import (
	"context"
	"sync"

	"kvd"
)

// A hold is the possession of a key that has a lease. The lease may serve another hold afterwards.
type hold struct {
	lease   *kvd.Lease
	key     string
	version uint64

	mutex     sync.Mutex
	ended     bool
	ctx       context.Context // created on demand, because most holders never use it
	cancel    context.CancelFunc
	stopGuard func() // nil while the key is not guarded
}

func (h *hold) begin(lease *kvd.Lease, key []byte, version uint64) {
	h.lease, h.key, h.version = lease, string(key), version
	h.setGuarded(true)
}

// setGuarded determines whether the hold ends when the client finds its key deleted or replaced.
func (h *hold) setGuarded(guarded bool) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if guarded && h.stopGuard == nil && !h.ended {
		h.stopGuard = h.lease.Guard(h.key, h.version, h.end)
	} else if !guarded && h.stopGuard != nil {
		h.stopGuard()
		h.stopGuard = nil
	}
}

func (h *hold) end() {
	h.mutex.Lock()
	if h.ended = true; h.cancel != nil {
		h.cancel()
	}
	h.mutex.Unlock()
	h.setGuarded(false)
}

// Held judges by this machine's clock. To protect a write, use StillHeld.
func (h *hold) Held() bool {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	return !h.ended && h.lease.Alive()
}

// Context returns a context that is cancelled when Held becomes false.
func (h *hold) Context() context.Context {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if h.ctx == nil {
		if h.ctx, h.cancel = context.WithCancel(h.lease.Context()); h.ended {
			h.cancel()
		}
	}
	return h.ctx
}

// StillHeld is the condition for writes that must not be applied once another program has taken over.
func (h *hold) StillHeld() kvd.Condition { return kvd.VersionEquals(h.key, h.version) }
