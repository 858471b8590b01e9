package robustness

// Checks the six promises of etcd's watches:
//
//	ordered       events come in the order of their revisions
//	unique        no event comes twice
//	reliable      no event is left out or changed
//	atomic        the events of a revision come in one response
//	resumable     a new watch from the revision after the last one received goes on without a gap
//	bookmarkable  a progress response comes after all events up to its revision

import (
	"../harness"
	"go.etcd.io/etcd/mvcc/mvccpb"
)

func checkWatch(w *watch, all []*mvccpb.Event) *violation {
	if v := checkSequence(w); v != nil {
		return v
	}
	var due []*mvccpb.Event
	for _, event := range all {
		if event.Kv.ModRevision >= w.start && harness.InRange(string(event.Kv.Key), w.key, w.end) {
			due = append(due, event)
		}
	}
	for _, response := range w.responses {
		if len(response.events) == 0 && len(due) > 0 && due[0].Kv.ModRevision <= response.revision {
			return broken("bookmarkable", "revision %d is announced before %v", response.revision, due[0])
		}
		for i, event := range response.events {
			if len(due) == 0 {
				return broken("reliable", "%v is not in the history", event)
			}
			if !sameEvent(event, due[0]) {
				promise := "reliable"
				if i == 0 && response.resumed {
					promise = "resumable"
				}
				return broken(promise, "%v comes in the place of %v", event, due[0])
			}
			due = due[1:]
		}
	}
	if len(due) > 0 {
		return broken("reliable", "%v and %d more never come", due[0], len(due)-1)
	}
	return nil
}

// checkSequence checks what needs no knowledge of the history.
func checkSequence(w *watch) *violation {
	type identity struct {
		key      string
		revision int64
	}
	seen := map[identity]bool{}
	var newest int64
	for _, response := range w.responses {
		for i, event := range response.events {
			id := identity{string(event.Kv.Key), event.Kv.ModRevision}
			switch {
			case seen[id]:
				return broken("unique", "%v comes twice", event)
			case id.revision < newest:
				return broken("ordered", "%v follows revision %d", event, newest)
			case id.revision == newest && i == 0:
				return broken("atomic", "%v comes apart from its revision", event)
			}
			seen[id], newest = true, id.revision
		}
	}
	return nil
}
