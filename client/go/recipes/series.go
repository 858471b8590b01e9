package recipes

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"kvd"
)

const (
	digits          = 16
	numberMax int64 = 1e16 - 1
	pageRows        = 1024

	watchPause = 50 * time.Millisecond
)

// A series is the keys that consist of a prefix and a number, as in recipe_keys.h. The keys of
// recipes with nested names lie between them.
type series struct {
	prefix      string
	first, last int64
}

func (s series) between(first, last int64) series { return series{s.prefix, first, last} }

func (s series) key(number int64) string { return fmt.Sprintf("%s%0*d", s.prefix, digits, number) }

func (s series) keys() kvd.Range {
	return kvd.Range{Start: s.key(s.first), End: s.key(s.last) + "\x00"}
}

// matched returns the length of the key's beginning that has the form of a member.
func (s series) matched(key string) int {
	n := len(s.prefix)
	for n < len(key) && n < len(s.prefix)+digits && '0' <= key[n] && key[n] <= '9' {
		n++
	}
	return n
}

func (s series) has(key string) bool {
	return len(key) == len(s.prefix)+digits && strings.HasPrefix(key, s.prefix) && s.matched(key) == len(key)
}

// around returns a range with the key and no other member. A nested queue may have millions of keys.
func (s series) around(key string) kvd.Range {
	if n := s.matched(key); n < len(key) {
		return kvd.Prefix(key[:n+1])
	}
	return kvd.SingleKey(key)
}

func numberOf(member string) int64 {
	number, _ := strconv.ParseInt(member[len(member)-digits:], 10, 64)
	return number
}

// read returns the first members, and the timestamp of the read.
func (s series) read(ctx context.Context, db *kvd.Client, limit int) (members []string, timestamp uint64, _ error) {
	options := []kvd.Option{kvd.KeysOnly()}
	for keys, rows := s.keys(), limit; keys.Start < keys.End; rows *= 8 {
		if rows > pageRows {
			rows = pageRows
		}
		page, err := db.ScanPage(ctx, keys, rows, "", options...)
		timestamp, options = page.Timestamp, append(options[:1], kvd.At(page.Timestamp))
		for _, entry := range page.Entries {
			if s.has(entry.Key) && len(members) < limit {
				members = append(members, entry.Key)
			}
		}
		if len(page.Entries) < rows || len(members) == limit {
			return members, timestamp, err
		}
		keys.Start = s.around(page.Entries[rows-1].Key).End
	}
	return members, timestamp, nil
}

// awaitChange waits for a change of a member. It may return early, and reports no errors: the
// caller reads again in any case.
func (s series) awaitChange(ctx context.Context, db *kvd.Client, after uint64, until time.Time) {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	watcher, err := db.Watch(ctx, s.keys(), kvd.WatchOptions{After: after, KeysOnly: true})
	for err == nil {
		var next kvd.Changes
		next, err = watcher.Next(ctx)
		for _, change := range next.Changes {
			if s.has(change.Key) {
				return
			}
		}
	}
	select {
	case <-ctx.Done():
	case <-time.After(watchPause):
	}
}
