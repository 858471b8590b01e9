package kvd

import (
	"context"
	"time"

	"kvd/internal/errs"
	pb "kvd/kvdpb"
)

const (
	multiGetKeysMax = 4096
	txnKeysMax      = 25_000
	txnRowsMax      = 10_000
	txnRangesMax    = 128
)

// snapshot holds the reads of one attempt of a transaction.
type snapshot struct {
	ctx       context.Context
	client    *Client
	began     time.Time
	tried     time.Duration // the duration of the earlier attempts
	timestamp uint64        // 0 until the first read
	turnKey   string        // a read of this key waits for its turn

	entries   map[string]*Entry // nil for a missing key
	ranges    []Condition
	requested []Range // the scanned ranges, regardless of limits
	rows      uint64

	inTurn, oneInstant, mayHaveChanged bool
}

func (s *snapshot) fetch(keys []string) error {
	missing := map[string]bool{}
	for _, key := range keys {
		if _, known := s.entries[key]; !known {
			missing[key] = true
		}
	}
	if total := len(s.entries) + len(missing); total > txnKeysMax {
		return errs.New(ErrLimitExceeded, "the transaction reads %d keys, the limit is %d", total, txnKeysMax)
	}
	for _, part := range chunks(sortedKeys(missing), multiGetKeysMax) {
		request := &pb.MultiGetRequest{Read: snapshotAt(s.timestamp), TellUnchanged: true}
		if missing[s.turnKey] && s.turnKey <= part[len(part)-1] {
			request.TurnKey, request.TriedMs, s.turnKey = []byte(s.turnKey), uint64(s.tried.Milliseconds()), ""
		}
		entries, response, err := s.client.multiGet(s.ctx, part, request)
		if err != nil {
			return err
		}
		if s.timestamp == 0 {
			s.timestamp = response.ReadTimestamp
		}
		elapsed := uint64(time.Since(s.began).Microseconds()) * 9 / 8 // the store's clock may be faster
		s.mayHaveChanged = s.mayHaveChanged || response.UnchangedUs <= elapsed
		s.oneInstant = len(s.entries) == 0 && response.OneInstant
		s.inTurn = s.inTurn || response.InTurn
		for i, key := range part {
			s.entries[key] = entries[i]
		}
	}
	return nil
}

// scan returns the entries, and the part of the range that they cover.
func (s *snapshot) scan(keys Range, o options) (_ []Entry, covered Range, _ error) {
	if excess := txnRowsMax - s.rows + 1; o.limit == 0 || o.limit > excess {
		o.limit = excess
	}
	o.read = snapshotAt(s.timestamp)
	scanner := s.client.scan(s.ctx, keys, o)
	entries, err := scanner.All()
	if err != nil {
		return nil, keys, err
	} else if s.rows+uint64(len(entries)) > txnRowsMax {
		return nil, keys, errs.New(ErrLimitExceeded, "the transaction scans more than %d rows", txnRowsMax)
	}
	s.rows += uint64(len(entries))
	if covered = keys; uint64(len(entries)) == o.limit {
		covered, _ = keys.split(entries[o.limit-1].Key, o.has(optionReverse))
	}
	s.timestamp = scanner.Timestamp()
	s.ranges = append(s.ranges, Unchanged(covered, s.timestamp))
	s.requested = append(s.requested, keys.From(lowestKey))
	return entries, covered, nil
}

// wasCurrent reports whether the stores have shown that all reads were current at one timestamp.
func (s *snapshot) wasCurrent() bool {
	return len(s.ranges) == 0 && (s.oneInstant || !s.mayHaveChanged)
}

func (s *snapshot) conditions() (conditions []Condition) {
	for _, key := range sortedKeys(s.entries) {
		if entry := s.entries[key]; entry != nil {
			conditions = append(conditions, VersionEquals(key, entry.Version))
		} else {
			conditions = append(conditions, Absent(key))
		}
	}
	return append(conditions, s.ranges...)
}

// lockedReads lets a read-only transaction finish although its keys keep changing. A commit
// evaluates all its conditions at one timestamp, even if one fails. An attempt that reads only
// those keys, at that timestamp, needs no further commit.
type lockedReads struct {
	timestamp uint64 // 0: there was no such commit
	all, wide []Range
	exact     map[Range]bool
}

func newLockedReads(conditions []Condition, timestamp uint64) lockedReads {
	l := lockedReads{timestamp: timestamp, exact: map[Range]bool{}}
	for _, condition := range conditions {
		l.add(condition.keys())
	}
	return l
}

func (l *lockedReads) add(keys Range) {
	l.all, l.exact[keys] = append(l.all, keys), true
	if keys != SingleKey(keys.Start) {
		l.wide = append(l.wide, keys)
	}
}

func (l *lockedReads) has(keys Range) bool {
	for _, wide := range l.wide {
		if wide.covers(keys) {
			return true
		}
	}
	return l.exact[keys]
}

func (l *lockedReads) cover(reads []Condition) bool {
	for _, read := range reads {
		if !l.has(read.keys()) {
			return false
		}
	}
	return l.timestamp != 0
}

// widen returns conditions that lock keys which the next attempt may read: the prefixes that new
// keys share with earlier ones, the whole scanned ranges, and the earlier keys.
func (l *lockedReads) widen(reads []Condition, scanned []Range, prefixes bool) (added []Condition) {
	if l.timestamp == 0 || len(reads) >= txnRangesMax {
		return nil
	}
	var candidates []Range
	for _, read := range reads {
		if prefixes && !l.has(read.keys()) {
			candidates = append(candidates, Prefix(l.sharedPrefix(read.key())))
		}
	}
	present := newLockedReads(reads, 0)
	for _, keys := range append(append(candidates, scanned...), l.all...) {
		if len(reads)+len(added) < txnRangesMax && !present.has(keys) {
			present.add(keys)
			added = append(added, alwaysHolds(keys))
		}
	}
	return added
}

// sharedPrefix returns the longest prefix that the key shares with a locked one, or its first byte.
func (l *lockedReads) sharedPrefix(key string) string {
	longest := 1
	for _, keys := range l.all {
		n := 0
		for n < len(key) && n < len(keys.Start) && key[n] == keys.Start[n] {
			n++
		}
		if n > longest {
			longest = n
		}
	}
	return key[:longest]
}
