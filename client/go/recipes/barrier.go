package recipes

import (
	"context"
	"errors"
	"time"

	"kvd"
	"kvd/internal/errs"
)

const partiesMax = 1000

// Barrier waits until this many callers have arrived. After kvd.ErrWaitTimeout, the caller has not
// been counted; after other errors, it may have been.
func Barrier(ctx context.Context, db *kvd.Client, name string, parties int, o Options) (err error) {
	if err := checkCount("parties", parties, partiesMax); err != nil {
		return err
	}
	until := waitUntil(o.MaxWait)
	p, err := takePlace(ctx, db, name, markParty, o)
	if err != nil {
		return err
	}
	defer func() { endLease(p.lease, err) }()
	if err := p.tryToOpen(ctx, parties); err != nil {
		return err
	}
	if err := p.awaitRemoval(ctx, until); err != nil {
		return err
	}
	stored, err := db.Get(ctx, name+"!")
	if err != nil {
		return err
	}
	passed, err := parseCounter(name+"!", stored)
	if err == nil && (passed < p.number || !p.lease.Alive()) {
		return errs.New(kvd.ErrLeaseLost, "barrier %q: this party's place has expired or was deleted; "+
			"the others may have passed without it", name)
	}
	return err
}

// tryToOpen deletes the places of a complete round, and records its last number.
func (p *place) tryToOpen(ctx context.Context, parties int) error {
	for {
		places, timestamp, err := p.line.read(ctx, p.db, selection{limit: parties})
		if len(places) < parties {
			return err
		}
		round := p.line.between(numberOf(places[0]), numberOf(places[parties-1]))
		batch := kvd.Batch{If: []kvd.Condition{kvd.Unchanged(round.keys(), timestamp)},
			Then: []kvd.Op{kvd.OpPut(p.name+"!", decimal(round.last))}}
		for _, place := range places {
			batch.Then = append(batch.Then, kvd.OpDelete(place.Key))
		}
		if _, err := p.db.Batch(ctx, batch); !errors.Is(err, kvd.ErrConditionFailed) {
			return err
		}
	}
}

func (p *place) awaitRemoval(ctx context.Context, until time.Time) error {
	for own := p.line.between(p.number, p.number); p.lease.Alive(); {
		found, timestamp, err := own.read(ctx, p.db, selection{limit: 1})
		if len(found) == 0 {
			return err
		}
		if reached(until) {
			existed, err := p.db.Delete(ctx, found[0].Key)
			if existed {
				return errs.New(kvd.ErrWaitTimeout, "barrier %q: not all parties have arrived", p.name)
			}
			return err
		}
		awaitChange(ctx, p.db, timestamp, nextRead(until), own)
	}
	return nil
}
