package recipes

import (
	"context"
	"errors"
	"strconv"
	"time"

	"kvd"
	"kvd/internal/errs"
	pb "kvd/kvdpb"
)

const (
	partiesMax     = 1000
	readAgainAfter = 2 * time.Second
)

// A party has a place in the line of a barrier: a numbered key with its own lease.
type party struct {
	db     *kvd.Client
	name   string
	line   series
	lease  *kvd.Lease
	number int64
}

// Barrier waits until this many callers have arrived. After kvd.ErrWaitTimeout, the caller has not
// been counted; after other errors, it may have been.
func Barrier(ctx context.Context, db *kvd.Client, name string, parties int, o Options) (err error) {
	if err := checkCount("parties", parties, partiesMax); err != nil {
		return err
	} else if err := checkName(name); err != nil {
		return err
	}
	until := waitUntil(o.MaxWait)
	lease, err := db.Grant(ctx, kvd.LeaseOptions{TTL: o.TTL})
	if err != nil {
		return err
	}
	defer func() { endLease(lease, err) }()
	place, err := execute[*pb.AcquireResponse](ctx, db, name,
		&pb.AcquireRequest{Name: []byte(name), LeaseId: lease.ID(), Mode: pb.AcquireRequest_PARTY})
	if err != nil {
		return errs.Definite(err, "entering the line of barrier %q", name)
	}
	p := &party{db, name, series{name + "/", 0, numberMax}, lease, int64(place.Number)}
	if err := p.tryToOpen(ctx, parties); err != nil {
		return err
	} else if err := p.awaitRemoval(ctx, until); err != nil {
		return err
	}
	return p.checkPassed(ctx)
}

// tryToOpen deletes the places of a complete round, and records its last number.
func (p *party) tryToOpen(ctx context.Context, parties int) error {
	for {
		places, timestamp, err := p.line.read(ctx, p.db, parties)
		if len(places) < parties {
			return err
		}
		round := p.line.between(numberOf(places[0]), numberOf(places[parties-1]))
		batch := kvd.Batch{If: []kvd.Condition{kvd.Unchanged(round.keys(), timestamp)},
			Then: []kvd.Op{kvd.OpPut(p.name+"!", strconv.AppendInt(nil, round.last, 10))}}
		for _, place := range places {
			batch.Then = append(batch.Then, kvd.OpDelete(place))
		}
		if _, err := p.db.Batch(ctx, batch); !errors.Is(err, kvd.ErrConditionFailed) {
			return err
		}
	}
}

func (p *party) awaitRemoval(ctx context.Context, until time.Time) error {
	for own := p.line.between(p.number, p.number); p.lease.Alive(); {
		found, timestamp, err := own.read(ctx, p.db, 1)
		if len(found) == 0 {
			return err
		}
		if reached(until) {
			existed, err := p.db.Delete(ctx, found[0])
			if existed {
				return errs.New(kvd.ErrWaitTimeout, "barrier %q: not all parties have arrived", p.name)
			}
			return err
		}
		// The lease is checked again after each wait.
		wakeAt := time.Now().Add(readAgainAfter)
		if until.Before(wakeAt) {
			wakeAt = until
		}
		own.awaitChange(ctx, p.db, timestamp, wakeAt)
	}
	return nil
}

// checkPassed distinguishes a place that was deleted with its round from one that was lost.
func (p *party) checkPassed(ctx context.Context) error {
	key := p.name + "!"
	stored, err := p.db.Get(ctx, key)
	if err != nil {
		return err
	}
	passed, err := strconv.ParseUint(string(stored), 10, 64)
	if stored != nil && (err != nil || len(stored) > digits) {
		return errs.New(kvd.ErrFailedPrecondition, "key %q has the value %.80q, not a number up to %d", key, stored, numberMax)
	} else if int64(passed) < p.number || !p.lease.Alive() {
		return errs.New(kvd.ErrLeaseLost, "barrier %q: this party's place has expired or was deleted; "+
			"the others may have passed without it", p.name)
	}
	return nil
}
