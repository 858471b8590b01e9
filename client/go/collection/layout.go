package collection

import (
	"context"
	"strings"
	"unicode/utf8"

	"kvd"
	"kvd/internal/errs"
	"kvd/tuple"
)

const (
	nameBytesMax   = 512
	idBytesMax     = 512
	entryBytesMax  = 3072
	recordsPerRead = 50
)

// layout has the keys of a collection, and all operations that do not depend on its record type.
type layout struct {
	db                        *kvd.Client
	name, definition          string
	records, entries, cursors string // prefixes
}

func newLayout(db *kvd.Client, name string) (*layout, error) {
	name = strings.TrimSuffix(name, "/")
	for _, segment := range strings.Split(name, "/")[1:] {
		if segment == "r" || segment == "i" || segment == "b" {
			return nil, invalid("the name %q has the segment %q, which belongs to an enclosing collection", name, segment)
		}
	}
	return &layout{db, name, name + "/.collection", name + "/r/", name + "/i/", name + "/b/"},
		checkCount("the length of a collection's name", len(name), nameBytesMax)
}

// entry returns the key of a record in an index, or "" if the record is nil or invalid.
func (l *layout) entry(index Index, r *record) (string, error) {
	if r == nil {
		return "", nil
	}
	packed, unique := packString(index.Name), index.Unique
	for _, path := range index.Fields {
		value := r.field(path)
		part, ok := packValue(value)
		if !ok {
			return "", invalid("field %q of record %q is an object, an array or inside an array, which index %q cannot hold", path, r.id, index.Name)
		}
		packed, unique = append(packed, part...), unique && value != nil
	}
	if !unique {
		packed = append(packed, packString(r.id)...)
	}
	if len(packed) > entryBytesMax {
		return "", errs.New(kvd.ErrLimitExceeded, "the entry of record %q in index %q has %d bytes, the limit is %d",
			r.id, index.Name, len(packed), entryBytesMax)
	}
	return l.entries + string(packed), nil
}

// indexOf relies on the name of an index needing no escapes in a tuple.
func (l *layout) indexOf(entry string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(entry, l.entries+"\x02"), "\x00")
	return name
}

// readOwners returns the record of each entry, or nil if the entry is stale.
func (l *layout) readOwners(txn *kvd.Txn, indexes definition, entries []kvd.Entry) ([]*record, error) {
	owners := make([]*record, 0, len(entries))
	for len(owners) < len(entries) {
		var keys []string
		rest := entries[len(owners):]
		for i := 0; i < len(rest) && i < recordsPerRead; i++ {
			keys = append(keys, l.records+idInEntry(rest[i].Value))
		}
		values, err := txn.GetMany(keys)
		if err != nil {
			return nil, err
		}
		for i, value := range values {
			owner, _ := parseRecord(keys[i][len(l.records):], value)
			index, known := indexes[l.indexOf(rest[i].Key)]
			if own, _ := l.entry(index, owner); !known || own != rest[i].Key {
				owner = nil
			}
			owners = append(owners, owner)
		}
	}
	return owners, nil
}

// packString requires valid UTF-8.
func packString(text string) []byte {
	packed, _ := tuple.Pack(text)
	return []byte(packed)
}

// idInEntry returns "" if the value is malformed.
func idInEntry(value []byte) string {
	if elements, _ := tuple.Unpack(string(value)); len(elements) == 1 {
		if id, _ := elements[0].(string); len(id) <= idBytesMax {
			return id
		}
	}
	return ""
}

func checkID(id string) error {
	if !utf8.ValidString(id) {
		return invalid("the record ID %.80q is not UTF-8", id)
	}
	return checkCount("the length of a record ID", len(id), idBytesMax)
}

func checkCount(name string, count, limit int) error {
	if count < 1 || count > limit {
		return errs.New(kvd.ErrLimitExceeded, "%s is %d, it must be from 1 to %d", name, count, limit)
	}
	return nil
}

func invalid(format string, args ...any) error {
	return errs.New(kvd.ErrInvalidArgument, format, args...)
}

// transact returns the result of the attempt that has committed, or the zero value.
func transact[R any](ctx context.Context, db *kvd.Client, function func(*kvd.Txn) (R, error)) (result R, err error) {
	err = db.Transact(ctx, func(txn *kvd.Txn) error {
		value, err := function(txn)
		txn.OnCommit(func(uint64) { result = value })
		return err
	})
	return result, err
}

func view[R any](ctx context.Context, l *layout, function func(*kvd.Txn) (R, error)) (result R, err error) {
	err = l.db.View(ctx, kvd.Prefix(l.name+"/"), func(txn *kvd.Txn) (err error) {
		result, err = function(txn)
		return err
	})
	return result, err
}
