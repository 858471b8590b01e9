package kvd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kvd/internal/session"
	pb "kvd/kvdpb"
)

const (
	conflictPauseMax = 100 * time.Millisecond
	reservedPauseMax = 10 * time.Millisecond
	starvingAttempts = 5
	starvingAfter    = 200 * time.Millisecond
	reservationMax   = time.Second
	ledConditionsMax = 32
)

// Transact calls the function and commits its writes, with strict serializability. After a conflict
// it calls the function again, which should therefore have no other effects. An error of the
// function discards the writes, and is returned unchanged.
func (c *Client) Transact(ctx context.Context, function func(*Txn) error) error {
	ctx, cancel := context.WithDeadline(ctx, c.session.Deadline(ctx))
	defer cancel()
	state := committer{began: time.Now()}
	for {
		state.attempts++
		txn := c.newTxn(ctx, state.locked.timestamp)
		txn.snapshot.tried, txn.snapshot.turnKey = time.Since(state.began), state.turnKey
		ops, err := txn.run(function)
		if err != nil {
			return err
		}
		timestamp, err := state.commit(txn, ops)
		if err == nil {
			for _, callback := range txn.onCommit {
				callback(timestamp)
			}
		}
		cause, retry := err.(conflict)
		if !retry {
			return err
		}
		detail := fmt.Sprintf("not committed after %d attempts: %s", state.attempts, cause)
		if err := c.session.Sleep(ctx, state.prepareRetry(&txn.snapshot), detail); err != nil {
			return err
		}
	}
}

// View calls the function once with a read-only snapshot, which includes all completed writes to
// the range. It needs no commit, so it never conflicts.
func (c *Client) View(ctx context.Context, keys Range, function func(*Txn) error) error {
	timestamp, err := c.currentTimestamp(ctx, keys)
	if err != nil {
		return err
	}
	txn := c.newTxn(ctx, timestamp)
	ops, err := txn.run(function)
	if len(ops)+len(txn.required)+len(txn.onCommit) > 0 {
		return firstError(err, invalid("View does not commit: use Transact to write"))
	}
	return err
}

// currentTimestamp asks each group of the range, because groups have separate clocks.
func (c *Client) currentTimestamp(ctx context.Context, keys Range) (timestamp uint64, _ error) {
	for !keys.empty() {
		probed, err := session.Execute[*pb.ScanResponse](ctx, c.session, keys.Start,
			&pb.ScanRequest{Range: keys.message(), Probe: true})
		if probed.GetReadTimestamp() > timestamp {
			timestamp = probed.ReadTimestamp
		}
		if err != nil || probed.Done {
			return timestamp, err
		}
		keys.Start = string(probed.ResumeKey)
	}
	return timestamp, keys.check()
}

func (c *Client) newTxn(ctx context.Context, timestamp uint64) *Txn {
	return &Txn{writes: writeBuffer{}, snapshot: snapshot{ctx: ctx, client: c, began: time.Now(),
		timestamp: timestamp, entries: map[string]*Entry{}}}
}

// A conflict is a failure of a commit after which the function runs again.
type conflict string

func (c conflict) Error() string { return string(c) }

// committer commits the attempts of one transaction, and remembers the last conflict.
type committer struct {
	began           time.Time
	attempts        int
	firstSnapshot   uint64
	locked          lockedReads
	turnKey         string
	prefixesRefused bool
	reservation     *pb.Reservation
}

func (c *committer) commit(txn *Txn, ops []Op) (timestamp uint64, _ error) {
	s, locked := &txn.snapshot, c.locked
	c.locked, c.turnKey = lockedReads{}, ""
	reads, readOnly := s.conditions(), len(ops)+len(txn.required) == 0
	var lead, added []Condition
	if readOnly {
		if s.wasCurrent() || locked.cover(reads) {
			return s.timestamp, nil
		}
		added = locked.widen(reads, s.requested, !c.prefixesRefused)
	} else if c.attempts == 1 { // after a conflict, a key that was read is the contended one
		lead = counterLead(ops, reads)
	}
	conditions := append(append(append(lead, reads...), added...), txn.required...)
	if len(conditions) == 0 {
		leadWithBlindUpdate(ops)
	}
	var reservation *pb.Reservation
	if len(ops) > 0 {
		reservation = c.reservation
	}
	response, err := s.client.sendBatch(s.ctx, Batch{If: conditions, Then: ops}, reservation)
	switch {
	case len(ops) == 0 && errors.Is(err, ErrOutcomeUnknown):
		return 0, conflict("the reads were not validated")
	case err != nil:
		return 0, c.classify(err, len(lead) > 0, len(added) > 0)
	case response.ConditionsHeld:
		for i, key := range txn.orderedKeys {
			key.key = string(response.Items[len(ops)-len(txn.ordered)+i].Key)
		}
		if response.Version != 0 {
			return response.Version, nil
		}
		return response.Header.GetToken(), nil
	case int(response.FailedCondition) >= len(conditions)-len(txn.required):
		return 0, conditionError(conditions, response.FailedCondition, response.CurrentVersion)
	}
	failed := conditions[response.FailedCondition]
	if readOnly {
		c.locked = newLockedReads(conditions, response.Header.GetToken())
	} else if failed.message.GetUnchanged() == nil {
		c.turnKey = failed.key()
	}
	return 0, conflict(fmt.Sprintf("another client has changed the key or range at %q", failed.key()))
}

// classify turns the error of a commit into a conflict if another attempt can succeed.
func (c *committer) classify(err error, led, widened bool) error {
	switch {
	case widened && !c.prefixesRefused:
		c.prefixesRefused = true // a prefix may exceed the user's permissions
	case led && (errors.Is(err, ErrInvalidArgument) || errors.Is(err, ErrFailedPrecondition)):
		// The first release refuses conditions on ranges.
	case !errors.Is(err, ErrAborted):
		return err
	}
	return conflict(err.Error())
}

// prepareRetry returns the pause before the next attempt. A starving transaction gets a
// reservation, with which its failed commits delay other writes to the keys that it has read.
func (c *committer) prepareRetry(s *snapshot) time.Duration {
	longest := conflictPauseMax
	if s.inTurn {
		longest = 0
	} else if c.reservation != nil {
		longest = reservedPauseMax
	} else if c.attempts < 7 {
		longest = time.Millisecond << c.attempts
	}
	if c.firstSnapshot == 0 {
		c.firstSnapshot = s.timestamp
	}
	if c.attempts >= starvingAttempts && time.Since(c.began) >= starvingAfter && c.firstSnapshot != 0 {
		if c.reservation == nil {
			// Many transactions can have the same snapshot.
			c.reservation = &pb.Reservation{Id: c.firstSnapshot + session.Random()%4093}
		}
		needed := shorter(50*time.Millisecond+3*time.Since(s.began), reservationMax)
		c.reservation.DurationMs = uint32(needed.Milliseconds())
	}
	return session.Jitter(longest)
}

// leadWithBlindUpdate moves a key that is updated without being read to the front. It is probably
// contended, and as the first key it needs no lock, so concurrent commits share a sync.
func leadWithBlindUpdate(ops []Op) {
	for i, op := range ops {
		if op.kind == opIncrement || op.kind == opAppend {
			ops[0], ops[i] = ops[i], ops[0]
			return
		}
	}
}

// counterLead does the same for a transaction with reads, whose first key is that of a condition.
func counterLead(ops []Op, reads []Condition) []Condition {
	for _, op := range ops {
		if op.kind == opIncrement {
			if len(reads) == 0 || len(reads) > ledConditionsMax || reads[0].key() == op.key {
				break
			}
			return []Condition{alwaysHolds(SingleKey(op.key))}
		}
	}
	return nil
}

func shorter(a, b time.Duration) time.Duration {
	if a < b {
		return a
	}
	return b
}
