package session

import (
	"context"
	"math"
	"time"
)

const sweepInterval = 50 * time.Millisecond

// sweepUntilIdle enforces the timeouts of a pipeline. A wait has a long timeout, so a store that is
// silent during one is probed.
func (p *pipeline) sweepUntilIdle(ctx context.Context, s *Session, store target) {
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	link := s.connections.link(store.address)
	var probing *probe
	for probeAt := time.Now().Add(silenceBeforeProbe); ; {
		var probed chan struct{}
		if probing != nil {
			probed = probing.done
		}
		select {
		case <-ctx.Done():
			return
		case <-probed:
			probeAt = time.Now().Add(silenceBeforeProbe)
			if probing.frozen {
				p.failWaits()
			}
			probing = nil
		case <-ticker.C:
			now := time.Now()
			ended, silent, uploading := p.sweep(now, link.grace() > 0)
			if uploading {
				s.probeUpload(store)
			}
			if ended {
				return
			} else if !silent {
				probing, probeAt = nil, now.Add(silenceBeforeProbe)
			} else if probing == nil && now.After(probeAt) && s.hasAlternative(store.cluster) {
				probing = s.probe(store)
			}
		}
	}
}

// sweep fails the exchanges that have timed out. It reports whether the pipeline has ended,
// whether it has a wait and has received nothing since the last sweep, and whether the response to
// a large message is late.
func (p *pipeline) sweep(now time.Time, transferring bool) (ended, silent, uploading bool) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	for id, e := range p.pending {
		if e.waits {
			silent = !p.responded
		} else if id > p.lowestAnswered {
			// The store is still serving earlier requests: a retry would only add to its load.
			e.since = now
		}
		if !e.waits && now.Before(e.uploadEnds) && now.Sub(e.since) >= uploadProbeDelay {
			uploading = true
		}
		if now.Sub(e.since) >= e.patience && !transferring || !now.Before(e.deadline) {
			p.complete(e, nil, noResponse(e.sent))
		}
	}
	p.lowestAnswered, p.responded = math.MaxUint64, false
	p.ended = p.ended || len(p.pending) == 0 && now.Sub(p.usedAt) >= idleTimeout
	return p.ended, silent, uploading
}

func (p *pipeline) failWaits() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	for _, e := range p.pending {
		if e.waits {
			p.complete(e, nil, errFrozen.withAmbiguity(e.sent))
		}
	}
}
