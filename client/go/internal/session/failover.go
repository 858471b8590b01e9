package session

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	pb "kvd/kvdpb"
)

const (
	surveyInterval = 500 * time.Millisecond
	// The role that a store reports may lag behind that of the group which has refused a request.
	doubtsMax = 3
)

var (
	errLeft = &failure{code: codes.Unavailable, text: "the client has moved to a new primary", lost: true,
		ambiguous: true}
	errHistoryEnded = &failure{code: codes.Aborted,
		text: "the client has moved to a new primary, which may lack the last writes of the former one"}
	errPinned = &failure{code: codes.Aborted,
		text: "the client has moved to a new primary, which does not continue the jobs and bulk changes of the former one"}
)

// A round is one survey and the decision that follows it.
type round struct {
	done chan struct{}
	// These are valid after done.
	failure   *failure // the reason why the first choice was not made
	promoting bool
	doubtful  bool // the client's cluster has not confirmed that it refuses writes
}

// surveyor makes the rounds run one at a time.
type surveyor struct {
	mutex   sync.Mutex
	next    *round // it has not begun
	beganAt time.Time

	running sync.Mutex
	retries retries // counts the first surveys that have timed out, so that the timeout grows
}

// mayMove reports whether a configured address may belong to another cluster.
func (s *Session) mayMove(c *cluster) bool {
	return len(s.scouts) > 0 && len(without(s.settings.Addresses, c.routing.site().stores)) > 0
}

// nextRound returns a round that begins after this call, and at least interval after the last one.
func (s *Session) nextRound(interval time.Duration) *round {
	v := &s.surveyor
	v.mutex.Lock()
	defer v.mutex.Unlock()
	if v.next != nil {
		return v.next
	}
	r, due, c := &round{done: make(chan struct{})}, v.beganAt.Add(interval), s.cluster.Load()
	v.next = r
	s.Go(func(ctx context.Context) {
		defer close(r.done)
		v.running.Lock()
		defer v.running.Unlock()
		_ = s.Sleep(ctx, time.Until(due), "") // after Close, the survey fails at once
		v.mutex.Lock()
		v.next, v.beganAt = nil, time.Now()
		v.mutex.Unlock()
		if current := s.cluster.Load(); current.provisional {
			r.failure = s.choose(current, s.survey(ctx, current, v.retries.patience()))
			if r.failure != nil && r.failure.code == codes.DeadlineExceeded {
				v.retries.attempt++
			}
		} else if !c.provisional || s.mayMove(current) {
			s.reconsider(current, s.survey(ctx, current, attemptTimeout), r)
		}
	})
	return r
}

// suspect starts a survey in the background, if it could lead to another cluster.
func (s *Session) suspect(c *cluster) {
	if !c.provisional && c.ctx.Err() == nil && s.mayMove(c) {
		s.nextRound(surveyInterval)
	}
}

// surveyIfDue follows each refresh of the map. It finds a successor that cannot reach this cluster.
func (s *Session) surveyIfDue(c *cluster) {
	s.surveyor.mutex.Lock()
	due := time.Since(s.surveyor.beganAt) >= refreshInterval/2
	s.surveyor.mutex.Unlock()
	if own := c.routing.site(); due && own.hasRelatives() {
		s.suspect(c)
	}
}

// awaitRound returns nil if the session has left the call's cluster, or the call has ended.
func (s *Session) awaitRound(ctx context.Context, r *retries, interval time.Duration) *round {
	if r.cluster.ctx.Err() != nil {
		return nil
	}
	next := s.nextRound(interval)
	if s.await(ctx, r.cluster, next.done, r.deadline) && r.cluster == s.cluster.Load() {
		return next
	}
	return nil
}

// awaitChoice replaces the provisional cluster of a call.
func (s *Session) awaitChoice(ctx context.Context, r *retries) *failure {
	r.route.address = strings.Join(s.settings.Addresses, ",")
	if round := s.awaitRound(ctx, r, backoffMin); round != nil {
		return round.failure
	} else if r.cluster = s.cluster.Load(); r.cluster.provisional {
		return noResponse(false)
	}
	return nil
}

// outlasts reports whether a call continues after a refusal that a fail-over may have caused.
func (s *Session) outlasts(ctx context.Context, r *retries, f *failure) bool {
	foreign := f.detail.GetWrongCluster() != nil
	if !foreign && (!f.ofRole() || s.settings.ClusterID != 0) || r.cluster.provisional || !s.mayMove(r.cluster) {
		return false
	}
	round := s.awaitRound(ctx, r, surveyInterval)
	if round == nil || round.promoting || foreign && !r.cluster.routing.uses(r.route.address) {
		return true
	}
	r.doubts++
	return round.doubtful && r.doubts <= doubtsMax
}

// choose makes the first choice, or returns the reason why it cannot.
func (s *Session) choose(c *cluster, v survey) *failure {
	configured, wanted := s.settings.Addresses, s.settings.ClusterID
	all := v.sites(configured)
	if wanted == 0 {
		all = all.withoutImpostors()
	}
	chosen, silent := all.find(wanted), all.silent(configured)
	if wanted == 0 && len(all) > 0 {
		chosen = all.firstChoice()
	}
	switch {
	case chosen == nil && len(silent) > 0:
		return v.failure(silent)
	case chosen == nil:
		return &failure{code: codes.FailedPrecondition, text: fmt.Sprintf(
			"no address belongs to cluster %d: %s is a store of cluster %d", wanted, all[0].addresses[0], all[0].id)}
	case v.conclusive:
		chosen.addresses = append(chosen.addresses, silent...)
	case wanted == 0 && all.mustPostpone(chosen, configured):
		return &failure{code: codes.Unavailable, text: fmt.Sprintf("cluster %d has responded, but cluster %d at %s, "+
			"which may be the primary, has not: to use the former, set ClusterID or name only its addresses",
			chosen.id, chosen.role.PeerClusterId, strings.Join(chosen.role.PeerAddresses, ","))}
	}
	s.move(c, chosen, true)
	return nil
}

// reconsider moves to a successor if there is one, and otherwise completes the round.
func (s *Session) reconsider(c *cluster, v survey, r *round) {
	// The last known role stands in for a silent cluster, so that its predecessor is not taken for
	// its successor.
	known := c.routing.site()
	known.id = c.id.Load()
	all := v.sites(s.settings.Addresses).add(known)
	own := all.find(known.id)
	if next := all.successor(own); next != nil && s.settings.ClusterID == 0 {
		s.Logf("moving from cluster %d to the primary, cluster %d at %s", own.id, next.id, next.addresses[0])
		s.move(c, next, next.succeeds(own) && !next.role.Forced)
		return
	}
	c.routing.noteSite(*own, without(without(s.settings.Addresses, all.silent(s.settings.Addresses)), own.addresses))
	r.promoting = all.isPromoting(own, s.settings.Addresses)
	r.doubtful = len(own.addresses) == 0 || own.is(pb.ClusterRole_PRIMARY) && own.hasRelatives()
}

func (s *Session) move(from *cluster, to *site, keepsHistory bool) {
	c := s.newCluster(to.id, to.addresses)
	c.routing.noteSite(*to, nil)
	c.login.adopt(&s.scouts[to.addresses[0]].login)
	if keepsHistory {
		c.history, c.endHistory = from.history, from.endHistory
	} else {
		from.endHistory() // no lock may appear held once the new primary is in use
	}
	s.cluster.Store(c)
	from.leave()
}
