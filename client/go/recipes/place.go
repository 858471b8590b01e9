package recipes

import (
	"context"

	"kvd"
)

// The first byte of a place's value.
const markExclusive, markShared, markParty = "x", "s", "p"

// A place in the line of a lock or barrier is a numbered key with its own lease.
type place struct {
	db     *kvd.Client
	name   string
	line   series
	lease  *kvd.Lease
	number int64
}

func takePlace(ctx context.Context, db *kvd.Client, name, value string, o Options) (*place, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	lease, err := db.Grant(ctx, kvd.LeaseOptions{TTL: o.TTL})
	if err != nil {
		return nil, err
	}
	p := &place{db: db, name: name, line: seriesOf(name + "/"), lease: lease}
	err = db.Transact(ctx, func(txn *kvd.Txn) (err error) {
		p.number, err = nextNumber(txn, name+"#")
		txn.Put(p.line.key(p.number), []byte(value), kvd.WithLease(lease.ID()))
		return err
	})
	if err != nil {
		endLease(lease, err)
		return nil, definite(ctx, err, "entering the line of "+name)
	}
	return p, nil
}

func nextNumber(txn *kvd.Txn, counter string) (int64, error) {
	stored, err := txn.Get(counter)
	if stored == nil && err == nil {
		// A scan also conflicts with a counter that is created and deleted again.
		_, err = txn.Scan(kvd.SingleKey(counter))
	}
	if err != nil {
		return 0, err
	}
	// A delete or a restore can lower the counter; the clock keeps numbers from repeating.
	ticks := int64(txn.Timestamp() % (1 << 18))
	if ticks > 999 {
		ticks = 999
	}
	number := kvd.TimeOf(txn.Timestamp()).UnixMicro() + ticks
	last, err := parseCounter(counter, stored)
	if last >= number {
		number = last + 1
	}
	txn.Put(counter, decimal(number))
	return number, err
}

// A hold is the possession of a key that has a lease.
type hold struct {
	lease   *kvd.Lease
	key     string
	version uint64
	ctx     context.Context
	end     context.CancelFunc
	unguard func()
}

func newHold(lease *kvd.Lease, key string, version uint64) hold {
	ctx, end := context.WithCancel(lease.Context())
	return hold{lease, key, version, ctx, end, lease.Guard(key, version, end)}
}

// Held judges by this machine's clock. To protect a write, use StillHeld.
func (h *hold) Held() bool { return h.ctx.Err() == nil && h.lease.Alive() }

// Context returns a context that is cancelled when Held becomes false.
func (h *hold) Context() context.Context { return h.ctx }

// StillHeld is the condition for writes that must not be applied once another program has taken over.
func (h *hold) StillHeld() kvd.Condition { return kvd.VersionEquals(h.key, h.version) }
