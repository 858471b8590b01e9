package recipes

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"kvd"
	"kvd/internal/errs"
)

const (
	digits          = 16
	numberMax int64 = 1e16 - 1
	pageRows        = 1024
)

// A series is the keys that consist of a prefix and a number, as in recipe_keys.h. The keys of
// recipes with nested names lie between them.
type series struct {
	prefix      string
	first, last int64
}

func seriesOf(prefix string) series { return series{prefix, 0, numberMax} }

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

func numberOf(member kvd.Entry) int64 {
	number, _ := strconv.ParseInt(member.Key[len(member.Key)-digits:], 10, 64)
	return number
}

func decimal[N int | int64](number N) []byte { return strconv.AppendInt(nil, int64(number), 10) }

func parseCounter(key string, value []byte) (int64, error) {
	number, err := strconv.ParseUint(string(value), 10, 64)
	if value != nil && (err != nil || len(value) > digits) {
		return 0, errs.New(kvd.ErrFailedPrecondition, "key %q has the value %.80q, not a number up to %d", key, value, numberMax)
	}
	return int64(number), nil
}

// A selection has the options of a read of a series.
type selection struct {
	limit           int    // 0: all
	at              uint64 // 0: a linearizable read
	reverse, values bool
}

func (s selection) options() (opts []kvd.Option) {
	if s.at != 0 {
		opts = append(opts, kvd.At(s.at))
	}
	if s.reverse {
		opts = append(opts, kvd.Reverse())
	}
	if !s.values {
		opts = append(opts, kvd.KeysOnly())
	}
	return opts
}

func (s series) read(ctx context.Context, db *kvd.Client, wanted selection) (members []kvd.Entry, timestamp uint64, err error) {
	timestamp, err = s.each(ctx, db, wanted, func(member kvd.Entry) { members = append(members, member) })
	return members, timestamp, err
}

func (s series) each(ctx context.Context, db *kvd.Client, wanted selection, visit func(kvd.Entry)) (timestamp uint64, _ error) {
	keys, visited := s.keys(), 0
	for rows := wanted.limit; keys.Start < keys.End; rows *= 8 {
		if rows == 0 || rows > pageRows {
			rows = pageRows
		}
		page, err := db.ScanPage(ctx, keys, rows, "", wanted.options()...)
		wanted.at = page.Timestamp
		for _, entry := range page.Entries {
			if s.has(entry.Key) {
				visit(entry)
				if visited++; visited == wanted.limit {
					return wanted.at, nil
				}
			}
		}
		if len(page.Entries) < rows {
			return wanted.at, err
		}
		if skipped := s.around(page.Entries[rows-1].Key); wanted.reverse {
			keys.End = skipped.Start
		} else {
			keys.Start = skipped.End
		}
	}
	return wanted.at, nil
}
