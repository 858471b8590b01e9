// Package robustness records what clients and watches see under faults, and checks it. The events
// of the whole keyspace give the total order of all writes, so the check is a replay, not a search.
package robustness

import (
	"sort"
	"time"

	"../harness"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"go.etcd.io/etcd/mvcc/mvccpb"
)

// An operation is one request. Requests of all kinds are written as the equivalent transaction.
type operation struct {
	txn    *pb.TxnRequest // nil for the revocation of a lease
	revoke int64          // that lease
	stale  bool           // a serializable read: it may miss acknowledged writes

	start, end time.Duration
	// Of the response's header. 0: the request has failed, and may or may not take effect.
	revision int64
	result   result
}

// A result is what a response says besides its revision.
type result struct {
	succeeded bool
	read      []*mvccpb.KeyValue // of all ranges, in order
	deleted   int64
}

// A watch is all that one watcher has received, over any number of streams.
type watch struct {
	key, end  string
	start     int64 // revision
	responses []watchResponse
}

type watchResponse struct {
	events   []*mvccpb.Event // none: a bookmark
	revision int64           // of the header
	resumed  bool            // the first of a stream that replaces a broken one
}

// A history is the record of one run on a new keyspace, whose first write has revision 2.
type history struct {
	events     []*mvccpb.Event // of all keys, with previous values, read after the run
	operations []operation
	watches    []watch // each has run until the last revision
}

// A state is the keyspace at one revision.
type state map[string]*mvccpb.KeyValue

func (s state) find(key, end []byte) (found []*mvccpb.KeyValue) {
	for name, kv := range s {
		if harness.InRange(name, string(key), string(end)) {
			found = append(found, kv)
		}
	}
	sort.Slice(found, func(i, j int) bool { return string(found[i].Key) < string(found[j].Key) })
	return found
}

// after returns the state that the events leave.
func (s state) after(events []*mvccpb.Event) state {
	next := state{}
	for key, kv := range s {
		next[key] = kv
	}
	for _, event := range events {
		if next[string(event.Kv.Key)] = event.Kv; event.Type == mvccpb.DELETE {
			delete(next, string(event.Kv.Key))
		}
	}
	return next
}

func deletion(kv *mvccpb.KeyValue, revision int64) *mvccpb.Event {
	return &mvccpb.Event{Type: mvccpb.DELETE, PrevKv: kv,
		Kv: &mvccpb.KeyValue{Key: kv.Key, ModRevision: revision}}
}

func (s state) put(r *pb.PutRequest, revision int64) *mvccpb.Event {
	kv := &mvccpb.KeyValue{Key: r.Key, Value: r.Value, Lease: r.Lease, Version: 1,
		CreateRevision: revision, ModRevision: revision}
	previous := s[string(r.Key)]
	if previous != nil {
		kv.Version, kv.CreateRevision = previous.Version+1, previous.CreateRevision
	}
	return &mvccpb.Event{Kv: kv, PrevKv: previous}
}

// execute is the model: the result and the events of an operation that follows revision `at`.
// states[r] is the state at revision r. A transaction touches each key once, and compares mod
// revisions only.
func execute(op *operation, states []state, at int64) (res result, events []*mvccpb.Event) {
	s := states[at]
	if op.txn == nil {
		for _, kv := range s.find([]byte{0}, []byte{0}) {
			if kv.Lease == op.revoke {
				events = append(events, deletion(kv, at+1))
			}
		}
		return res, events
	}
	branch := op.txn.Success
	res.succeeded = true
	for _, c := range op.txn.Compare {
		if modRevision(s[string(c.Key)]) != c.GetModRevision() {
			branch, res.succeeded = op.txn.Failure, false
		}
	}
	for _, step := range branch {
		if r := step.GetRequestPut(); r != nil {
			events = append(events, s.put(r, at+1))
		} else if r := step.GetRequestDeleteRange(); r != nil {
			for _, kv := range s.find(r.Key, r.RangeEnd) {
				events = append(events, deletion(kv, at+1))
				res.deleted++
			}
		} else if r := step.GetRequestRange(); r.Revision == 0 {
			res.read = append(res.read, s.find(r.Key, r.RangeEnd)...)
		} else if r.Revision <= at {
			res.read = append(res.read, states[r.Revision].find(r.Key, r.RangeEnd)...)
		}
	}
	return res, events
}

func modRevision(kv *mvccpb.KeyValue) int64 {
	if kv == nil {
		return 0
	}
	return kv.ModRevision
}

func samePair(a, b *mvccpb.KeyValue) bool {
	if a == nil || b == nil {
		return a == b
	}
	return string(a.Key) == string(b.Key) && string(a.Value) == string(b.Value) &&
		a.Version == b.Version && a.Lease == b.Lease &&
		a.CreateRevision == b.CreateRevision && a.ModRevision == b.ModRevision
}

func sameEvent(a, b *mvccpb.Event) bool {
	return a.Type == b.Type && samePair(a.Kv, b.Kv) && samePair(a.PrevKv, b.PrevKv)
}

func sameList[T any](a, b []T, same func(T, T) bool) bool {
	for i := 0; i < len(a) && i < len(b); i++ {
		if !same(a[i], b[i]) {
			return false
		}
	}
	return len(a) == len(b)
}

func (a result) equals(b result) bool {
	return a.succeeded == b.succeeded && a.deleted == b.deleted && sameList(a.read, b.read, samePair)
}
