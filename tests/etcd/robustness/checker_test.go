package robustness

// Plants one violation at a time in a correct history. The checker must name it.

import (
	"testing"
	"time"

	"../harness"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"go.etcd.io/etcd/mvcc/mvccpb"
)

// correctHistory has operations that run one after the other, and one watch of all keys with a
// response for each revision.
func correctHistory() *history {
	put := func(key, value string, lease int64) *pb.PutRequest {
		return &pb.PutRequest{Key: []byte(key), Value: []byte(value), Lease: lease}
	}
	a := []byte("a")
	h := &history{watches: []watch{{key: "\x00", end: "\x00", start: 1}}, operations: []operation{
		0: {txn: txnOf(put("a", "1", 0))},                   // revision 2
		1: {txn: txnOf(put("a", "2", 0), put("b", "2", 7))}, // 3
		2: {txn: txnOf(&pb.RangeRequest{Key: a})},
		3: {txn: harness.IfUnchanged(a, 2, put("a", "3", 0))},
		4: {txn: txnOf(&pb.DeleteRangeRequest{Key: a})}, // 4
		5: {txn: txnOf(put("a", "4", 0))},               // 5
		6: {txn: txnOf(&pb.DeleteRangeRequest{Key: a})}, // 6
		7: {revoke: 7},                                  // 7
	}}
	states := []state{{}, {}}
	for i := range h.operations {
		op, at := &h.operations[i], int64(len(states)-1)
		var events []*mvccpb.Event
		op.result, events = execute(op, states, at)
		op.start, op.end, op.revision = time.Duration(10*i), time.Duration(10*i+5), at
		if len(events) > 0 {
			op.revision++
			states = append(states, states[at].after(events))
			h.events = append(h.events, events...)
			h.watches[0].responses = append(h.watches[0].responses, watchResponse{events: events})
		}
	}
	return h
}

func TestCheckerJudgesOperations(t *testing.T) {
	readFirstValue := func(h *history) { h.operations[2].result.read[0] = h.events[0].Kv }
	deleteLeasedKey := func(end time.Duration, revision int64) func(h *history) {
		return func(h *history) {
			h.operations = append(h.operations, operation{
				txn:   txnOf(&pb.DeleteRangeRequest{Key: []byte("b")}),
				start: 66, end: end, revision: revision, result: result{succeeded: true, deleted: 1}})
		}
	}
	for _, c := range []struct {
		name, promise string
		plant         func(h *history)
	}{
		{"nothing", "", func(h *history) {}},
		{"a lost response", "", func(h *history) { h.operations[4].revision = 0 }},
		{"a delete of a lease's last key before its revocation", "", deleteLeasedKey(68, 7)},
		{"the same beside it", "", deleteLeasedKey(80, 7)},
		{"a revocation applied before it is sent", "requested", func(h *history) {
			h.operations[2].revision, h.operations[2].result.read = 7, nil
			h.operations[2].start, h.operations[2].end = 66, 68
		}},
		{"a stale serializable read", "", func(h *history) {
			readFirstValue(h)
			h.operations[2].revision, h.operations[2].stale = 2, true
		}},
		{"a stale read", "real time", func(h *history) {
			readFirstValue(h)
			h.operations[2].revision = 2
		}},
		{"an old value under a new revision", "result", readFirstValue},
		{"writes out of order", "real time", func(h *history) { h.operations[0].start = 16 }},
		{"a lost update", "result", func(h *history) { h.operations[3].result.succeeded = true }},
		{"a lost write", "durable", func(h *history) { h.events = h.events[:len(h.events)-1] }},
		{"a gap", "consecutive revisions", func(h *history) { h.events = h.events[1:] }},
		{"a wrong version", "result", func(h *history) { h.events[1].Kv.Version++ }},
		{"half a transaction", "result", func(h *history) {
			h.events = append(h.events[:2], h.events[3:]...)
		}},
		{"two deletes of one value", "one writer", func(h *history) { h.operations[6].revision = 4 }},
		{"a write that nobody sent", "requested", func(h *history) { h.operations = h.operations[1:] }},
		{"a failed write applied twice", "requested", func(h *history) {
			h.operations[4].revision = 0
			h.operations = append(h.operations[:6], h.operations[7])
		}},
		{"a write applied before it is sent", "requested", func(h *history) {
			h.operations[0].revision, h.operations[0].start = 0, 100
		}},
	} {
		h := correctHistory()
		c.plant(h)
		expect(t, c.name, c.promise, h.check())
	}
}

func TestCheckerJudgesWatches(t *testing.T) {
	h := correctHistory()
	r := h.watches[0].responses
	resumed := func(response watchResponse) watchResponse { response.resumed = true; return response }
	half := func(i int) watchResponse { return watchResponse{events: r[1].events[i : i+1]} }
	for _, c := range []struct {
		name, promise string
		responses     []watchResponse
	}{
		{"nothing", "", []watchResponse{r[0], {revision: 2}, resumed(r[1]), r[2], r[3], r[4], r[5]}},
		{"swapped revisions", "ordered", []watchResponse{r[0], r[2], r[1], r[3], r[4], r[5]}},
		{"a repeated event", "unique", []watchResponse{r[0], r[0], r[1], r[2], r[3], r[4], r[5]}},
		{"a missing event", "reliable", []watchResponse{r[0], r[1], r[3], r[4], r[5]}},
		{"a missing end", "reliable", r[:5]},
		{"a split revision", "atomic", []watchResponse{r[0], half(0), half(1), r[2], r[3], r[4], r[5]}},
		{"a gap between streams", "resumable", []watchResponse{r[0], resumed(r[2]), r[3], r[4], r[5]}},
		{"an early bookmark", "bookmarkable", append([]watchResponse{{revision: 2}}, r...)},
	} {
		h.watches[0].responses = c.responses
		expect(t, c.name, c.promise, h.check())
	}
}

func expect(t *testing.T, planted, promise string, found *violation) {
	if found == nil {
		found = &violation{}
	}
	if found.promise != promise {
		t.Errorf("%s: found %q, not %q: %s", planted, found.promise, promise, found.detail)
	}
}
