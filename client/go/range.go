package kvd

import (
	"encoding/base64"
	"encoding/binary"

	pb "kvd/kvdpb"
)

// A Range is the keys from Start to End, exclusive. An empty End is unbounded.
type Range struct{ Start, End string }

const lowestKey = "\x00"

// AllKeys is the range of all keys. Calls that delete accept it, but refuse the zero Range, which
// may come from a prefix that is empty by mistake.
func AllKeys() Range { return Range{Start: lowestKey} }

// SingleKey is the range of one key.
func SingleKey(key string) Range { return Range{key, key + lowestKey} }

// Prefix is the range of the keys that begin with prefix.
func Prefix(prefix string) Range {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] != 0xff {
			return Range{prefix, prefix[:i] + string([]byte{prefix[i] + 1})}
		}
	}
	return Range{Start: prefix}
}

// From returns the part of the range at or above start, which is a whole key, with its prefix. That
// part may be empty.
func (r Range) From(start string) Range {
	if r.End != "" && start > r.End {
		start = r.End
	}
	if start > r.Start {
		r.Start = start
	}
	return r
}

// Contains reports whether the key is in the range.
func (r Range) Contains(key string) bool { return r.Start <= key && (r.End == "" || key < r.End) }

func (r Range) empty() bool { return r.End != "" && r.End <= r.From(lowestKey).Start }

func (r Range) covers(other Range) bool {
	return r.Start <= other.Start && (r.End == "" || other.End != "" && other.End <= r.End)
}

// split divides the range after a key, in the order of a scan.
func (r Range) split(key string, reverse bool) (scanned, rest Range) {
	if reverse {
		return Range{key, r.End}, Range{r.Start, key}
	}
	return Range{r.Start, key + lowestKey}, Range{key + lowestKey, r.End}
}

func (r Range) check() error {
	if r.End != "" && r.Start > r.End {
		return invalid("range: start %q is above end %q", r.Start, r.End)
	}
	return nil
}

func (r Range) checkExplicit() error {
	if r == (Range{}) {
		return invalid("the prefix or range has no bounds: for all keys, use AllKeys()")
	}
	return r.check()
}

func (r Range) message() *pb.KeyRange {
	return &pb.KeyRange{Start: []byte(r.Start), End: []byte(r.End)}
}

// pageToken returns the token of the page after a key, in the format of page_token.h.
func pageToken(key string, reverse bool) string {
	token := []byte("f" + key)
	if reverse {
		token[0] = 'r'
	}
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(token, checksum(token, nil)))
}

func (r Range) afterToken(token string, reverse bool) (Range, error) {
	if token == "" {
		return r, nil
	}
	var key string
	if data, err := base64.RawURLEncoding.DecodeString(token); err == nil && len(data) > 5 {
		key = string(data[1 : len(data)-4])
	}
	switch {
	case token == pageToken(key, !reverse):
		return r, invalid("the page token belongs to a scan in the other direction")
	case key == "" || token != pageToken(key, reverse):
		return r, invalid("%.80q is not a page token", token)
	case !r.Contains(key):
		return r, invalid("the page token continues after key %q, which is not in the range", key)
	}
	_, rest := r.split(key, reverse)
	return rest, nil
}
