package robustness

// Checks that the operations are linearizable in the order of their revisions.

import (
	"fmt"
	"math"
	"sort"
	"time"

	"go.etcd.io/etcd/mvcc/mvccpb"
)

// A violation names the promise that is broken.
type violation struct{ promise, detail string }

func broken(promise, format string, values ...interface{}) *violation {
	return &violation{promise, fmt.Sprintf(format, values...)}
}

// A replay has the slices by revision.
type replay struct {
	events  [][]*mvccpb.Event
	states  []state
	writers []*operation // nil: no response has named the revision as its own
	last    int64
}

// check returns the first violation, or nil.
func (h *history) check() *violation {
	r := &replay{events: make([][]*mvccpb.Event, 2), states: []state{{}, {}}, last: 1}
	v := r.load(h.events)
	for _, step := range []func([]operation) *violation{
		r.checkResponses, r.checkRealTime, r.checkUnacknowledged} {
		if v == nil {
			v = step(h.operations)
		}
	}
	for i := 0; v == nil && i < len(h.watches); i++ {
		v = checkWatch(&h.watches[i], h.events)
	}
	return v
}

func (r *replay) load(events []*mvccpb.Event) *violation {
	for _, event := range events {
		if event.Kv.ModRevision == r.last+1 {
			r.last++
			r.events = append(r.events, nil)
		} else if event.Kv.ModRevision != r.last {
			return broken("consecutive revisions", "%v follows revision %d", event, r.last)
		}
		r.events[r.last] = append(r.events[r.last], event)
	}
	for revision := int64(2); revision <= r.last; revision++ {
		r.states = append(r.states, r.states[revision-1].after(r.events[revision]))
	}
	r.writers = make([]*operation, r.last+1)
	return nil
}

// writes tells whether the operation, executed just before a revision, makes that revision.
func (r *replay) writes(op *operation, revision int64) (result, bool) {
	res, events := execute(op, r.states, revision-1)
	return res, len(events) > 0 && sameList(events, r.events[revision], sameEvent)
}

// checkResponses checks that each operation has made its revision, or has read it and changed nothing.
func (r *replay) checkResponses(operations []operation) *violation {
	var answered []*operation
	for i := range operations {
		op := &operations[i]
		if op.revision > r.last {
			return broken("durable", "%+v is beyond the last revision, %d", *op, r.last)
		}
		if op.revision != 0 {
			answered = append(answered, op)
		}
	}
	// The response to a revocation does not tell whether it has deleted keys: a delete may have
	// removed the lease's last key just before. So it gets only a revision that nothing else has
	// made, and that was not seen before it began.
	sort.SliceStable(answered, func(i, j int) bool {
		return answered[i].txn != nil && answered[j].txn == nil
	})
	deadlines := r.deadlines(operations)
	for _, op := range answered {
		mayWrite := op.txn != nil ||
			(r.writers[op.revision] == nil && op.start <= deadlines[op.revision])
		if res, ok := r.writes(op, op.revision); mayWrite && ok && res.equals(op.result) {
			if r.writers[op.revision] != nil {
				return broken("one writer", "%+v and %+v", *op, *r.writers[op.revision])
			}
			r.writers[op.revision] = op
		} else if res, events := execute(op, r.states, op.revision); len(events) > 0 ||
			!res.equals(op.result) {
			return broken("result", "%+v; the revision has the events %v, and gives %+v", *op,
				r.events[op.revision], res)
		}
	}
	return nil
}

// deadlines returns for each revision the time by which a response has shown it or a later one.
func (r *replay) deadlines(operations []operation) []time.Duration {
	deadlines := make([]time.Duration, r.last+2)
	for i := range deadlines {
		deadlines[i] = math.MaxInt64
	}
	for _, op := range operations {
		if op.end < deadlines[op.revision] {
			deadlines[op.revision] = op.end
		}
	}
	for revision := r.last; revision > 0; revision-- {
		if deadlines[revision+1] < deadlines[revision] {
			deadlines[revision] = deadlines[revision+1]
		}
	}
	return deadlines
}

// checkRealTime checks that no operation takes effect before one that had ended at its start.
func (r *replay) checkRealTime(operations []operation) *violation {
	deadlines := r.deadlines(operations)
	for i := range operations {
		op := &operations[i]
		if op.revision == 0 || op.stale {
			continue
		}
		unseen := op.revision + 1
		if r.writers[op.revision] == op {
			unseen--
		}
		if deadlines[unseen] < op.start {
			return broken("real time", "%+v began after revision %d was seen, at %v", *op, unseen,
				deadlines[unseen])
		}
	}
	return nil
}

// checkUnacknowledged finds a failed operation of its own for each revision that has no writer.
func (r *replay) checkUnacknowledged(operations []operation) *violation {
	var failed []*operation
	for i := range operations {
		if operations[i].revision == 0 {
			failed = append(failed, &operations[i])
		}
	}
	// Values are unique, so only deletes can stand for each other. A revocation or a conditional
	// delete that fits a revision fits no later one, so these are tried first.
	isPlain := func(op *operation) bool { return op.txn != nil && len(op.txn.Compare) == 0 }
	sort.SliceStable(failed, func(i, j int) bool { return !isPlain(failed[i]) && isPlain(failed[j]) })
	deadlines := r.deadlines(operations)
	for revision := int64(2); revision <= r.last; revision++ {
		for i := 0; r.writers[revision] == nil; i++ {
			if i == len(failed) {
				return broken("requested", "no request, or one that has taken effect before, makes %v",
					r.events[revision])
			}
			if _, ok := r.writes(failed[i], revision); ok && failed[i].start <= deadlines[revision] {
				r.writers[revision] = failed[i]
				failed = append(failed[:i], failed[i+1:]...)
			}
		}
	}
	return nil
}
