// Package collection stores JSON records with secondary indexes, in the format of
// docs/internals/collections.md. Programs in C++ and Python can share them, and SQL can read them.
package collection

import (
	"context"
	"errors"

	"kvd"
	"kvd/internal/errs"
)

// ErrUniqueViolation means that another record has the same values in a unique index. Nothing was
// written, and a transaction can continue.
var ErrUniqueViolation = errors.New("kvd: unique violation")

// A Collection has records that encoding/json converts between T and a JSON object. Each method is
// atomic; those that end in In are a part of a transaction. It is safe for concurrent use.
type Collection[T any] struct{ *layout }

// Open returns the collection that owns the keys of NAME/, without contacting a store. A put drops
// the members of a record that T lacks; json.RawMessage keeps all. In an interface value, a number
// is a json.Number.
func Open[T any](db *kvd.Client, name string) (*Collection[T], error) {
	l, err := newLayout(db, name)
	if err != nil {
		return nil, err
	}
	return &Collection[T]{l}, nil
}

// Get returns a record, or nil if it is missing.
func (c *Collection[T]) Get(ctx context.Context, id string) (*T, error) {
	return c.get(id, func(key string) ([]byte, error) { return c.db.Get(ctx, key) })
}

// GetIn is Get in a transaction.
func (c *Collection[T]) GetIn(txn *kvd.Txn, id string) (*T, error) { return c.get(id, txn.Get) }

func (c *Collection[T]) get(id string, read func(string) ([]byte, error)) (*T, error) {
	if err := checkID(id); err != nil {
		return nil, err
	}
	data, err := read(c.records + id)
	if data == nil {
		return nil, err
	}
	return c.decode(id, data)
}

func (c *Collection[T]) decode(id string, data []byte) (*T, error) {
	value := new(T)
	if err := decodeObject(data, value); err != nil {
		return nil, errs.New(kvd.ErrFailedPrecondition, "key %q: %v", c.records+id, err)
	}
	return value, nil
}

// Put creates or replaces a record.
func (c *Collection[T]) Put(ctx context.Context, id string, value T) error {
	return c.db.Transact(ctx, func(txn *kvd.Txn) error { return c.PutIn(txn, id, value) })
}

// PutIn is Put in a transaction.
func (c *Collection[T]) PutIn(txn *kvd.Txn, id string, value T) error {
	data, err := encode(&value)
	if err != nil {
		return invalid("record %q: %v", id, err)
	}
	updated, err := parseRecord(id, data)
	if err == nil {
		_, err = c.write(txn, id, updated)
	}
	return err
}

// Delete removes a record.
func (c *Collection[T]) Delete(ctx context.Context, id string) (existed bool, err error) {
	return transact(ctx, c.db, func(txn *kvd.Txn) (bool, error) { return c.DeleteIn(txn, id) })
}

// DeleteIn is Delete in a transaction.
func (c *Collection[T]) DeleteIn(txn *kvd.Txn, id string) (existed bool, err error) {
	if err := checkID(id); err != nil {
		return false, err
	}
	return c.write(txn, id, nil)
}

// write buffers nothing unless all checks pass. A nil record deletes.
func (l *layout) write(txn *kvd.Txn, id string, updated *record) (existed bool, _ error) {
	stored, err := txn.GetMany([]string{l.definition, l.records + id})
	if err != nil {
		return false, err
	}
	indexes, err := l.parseDefinition(stored[0])
	if stored[0] == nil && updated != nil {
		err = l.checkUnoccupied(txn)
	}
	if err != nil {
		return false, err
	}
	old, _ := parseRecord(id, stored[1]) // an invalid record has no entries
	changes, err := l.entryChanges(indexes, old, updated)
	if err == nil {
		changes, err = checkUnique(txn, id, changes)
	}
	if err != nil {
		return false, err
	}
	for _, change := range changes {
		if change.added {
			txn.Put(change.key, packString(id))
		} else {
			txn.Delete(change.key)
		}
	}
	if updated == nil {
		txn.Delete(l.records + id)
	} else if txn.Put(l.records+id, updated.data); stored[0] == nil {
		l.writeDefinition(txn, indexes)
	}
	return stored[1] != nil, nil
}

type entryChange struct {
	index Index
	key   string
	added bool
}

func (l *layout) entryChanges(indexes definition, old, updated *record) (changes []entryChange, _ error) {
	for _, index := range indexes.in(Building, Ready) {
		before, _ := l.entry(index, old)
		after, err := l.entry(index, updated)
		if err != nil {
			return nil, err
		}
		if before != after && before != "" {
			changes = append(changes, entryChange{index, before, false})
		}
		if before != after && after != "" {
			changes = append(changes, entryChange{index, after, true})
		}
	}
	return changes, nil
}

// checkUnique refuses to replace the entries of other records, and omits their deletion.
func checkUnique(txn *kvd.Txn, id string, changes []entryChange) (allowed []entryChange, _ error) {
	var unique []entryChange
	var keys []string
	for _, change := range changes {
		if change.index.Unique {
			unique, keys = append(unique, change), append(keys, change.key)
		} else {
			allowed = append(allowed, change)
		}
	}
	values, err := txn.GetMany(keys)
	for i, value := range values {
		if owner := idInEntry(value); len(value) == 0 || owner == id {
			allowed = append(allowed, unique[i])
		} else if unique[i].added {
			return nil, uniqueViolation(unique[i].index, id, owner)
		}
	}
	return allowed, err
}

func uniqueViolation(index Index, id, other string) error {
	return errs.New(ErrUniqueViolation, "record %q: the unique index %q already has its %q for record %q; "+
		"if that record has expired or was changed directly, repair the collection", id, index.Name, index.Fields, other)
}
