package kvd

import (
	"context"
	"sort"
	"time"

	"kvd/internal/errs"
)

// A Txn is one attempt of a transaction. Reads see one snapshot and the transaction's own writes.
// Writes are copied and buffered; an invalid write or a failed read makes Transact fail, even if
// the function returns nil. A Txn is not safe for concurrent use, and panics if it is used after
// its function has returned.
type Txn struct {
	snapshot    snapshot
	writes      writeBuffer
	ordered     []Op
	orderedKeys []*OrderedKey
	required    []Condition
	onCommit    []func(uint64)
	err         error
	finished    bool
}

func (t *Txn) checkOpen() {
	if t.finished {
		panic("kvd: a Txn was used after its function had returned")
	}
}

// fail records the first error, which prevents the commit.
func (t *Txn) fail(err error) error {
	t.err = firstError(t.err, err)
	return t.err
}

// Context returns the context of Transact, with the transaction's deadline.
func (t *Txn) Context() context.Context { return t.snapshot.ctx }

// Timestamp returns the timestamp of the snapshot, which the first read fixes.
func (t *Txn) Timestamp() uint64 { return t.snapshot.timestamp }

// Get returns the value, which is nil only if the key is missing.
func (t *Txn) Get(key string) ([]byte, error) {
	values, err := t.GetMany([]string{key})
	if err != nil {
		return nil, err
	}
	return values[0], nil
}

// GetMany is much faster than a Get for each key.
func (t *Txn) GetMany(keys []string) ([][]byte, error) {
	t.checkOpen()
	if err := t.fail(t.snapshot.fetch(t.writes.dependent(keys))); err != nil {
		return nil, err
	}
	values := make([][]byte, len(keys))
	for i, key := range keys {
		var err error
		if values[i], err = t.writes.apply(key, t.snapshot.entries[key].value()); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// Scan returns the entries of a range; those that the transaction has written have only a key and
// a value. A concurrent insert among them is a conflict. Options: Limit, Reverse.
func (t *Txn) Scan(keys Range, opts ...Option) ([]Entry, error) {
	o, err := parseOptions("Txn.Scan", optionLimit|optionReverse, opts)
	if err != nil {
		return nil, err
	}
	return t.scan(keys, o)
}

// ScanPage is Client.ScanPage in the transaction. Option: Reverse.
func (t *Txn) ScanPage(keys Range, limit int, token string, opts ...Option) (Page, error) {
	o, err := parseOptions("Txn.ScanPage", optionReverse, opts)
	keys, tokenErr := keys.afterToken(token, o.has(optionReverse))
	if err := firstError(err, Limit(limit).err, tokenErr); err != nil {
		return Page{}, err
	}
	o.limit = uint64(limit)
	entries, err := t.scan(keys, o)
	return newPage(entries, o, t.Timestamp()), err
}

func (t *Txn) scan(keys Range, o options) ([]Entry, error) {
	t.checkOpen()
	if keys.empty() {
		return nil, keys.check()
	}
	for _, op := range t.ordered {
		if keys.Start < op.key+"g" && (keys.End == "" || keys.End > op.key+"0") {
			return nil, errs.New(ErrFailedPrecondition, "the scan may cover the transaction's own "+
				"ordered put under %q, whose key is not known before the commit", op.key)
		}
	}
	limit := o.limit
	if limit > 0 {
		o.limit += t.writes.deletesIn(keys)
	}
	stored, covered, err := t.snapshot.scan(keys, o)
	if err := t.fail(err); err != nil {
		return nil, err
	}
	entries, err := t.writes.overlay(stored, covered)
	sort.Slice(entries, func(i, j int) bool {
		if o.has(optionReverse) {
			i, j = j, i
		}
		return entries[i].Key < entries[j].Key
	})
	if 0 < limit && limit < uint64(len(entries)) {
		entries = entries[:limit]
	}
	return entries, err
}

func (t *Txn) write(op Op) {
	t.checkOpen()
	if t.fail(op.check()) != nil {
		return
	}
	if op.value = clone(op.value); op.kind == opPutOrdered {
		t.ordered = append(t.ordered, op)
	} else {
		t.writes.add(op)
	}
}

// Put sets the value, the TTL and the lease. Options: WithTTL, WithLease.
func (t *Txn) Put(key string, value []byte, opts ...Option) { t.write(OpPut(key, value, opts...)) }

// Delete removes a key.
func (t *Txn) Delete(key string) { t.write(OpDelete(key)) }

// Append does not read the key, so concurrent appends do not conflict.
func (t *Txn) Append(key string, suffix []byte) { t.write(OpAppend(key, suffix)) }

// Increment does not read the key, so concurrent increments do not conflict. Option: WithTTL.
func (t *Txn) Increment(key string, delta int64, opts ...Option) {
	t.write(OpIncrement(key, delta, opts...))
}

// SetTTL is Client.SetTTL at the commit.
func (t *Txn) SetTTL(key string, ttl time.Duration) { t.write(OpSetTTL(key, ttl)) }

// ExtendTTL is Client.ExtendTTL at the commit.
func (t *Txn) ExtendTTL(key string, by time.Duration) { t.write(OpExtendTTL(key, by)) }

// RemoveTTL is Client.RemoveTTL at the commit.
func (t *Txn) RemoveTTL(key string) { t.write(OpRemoveTTL(key)) }

// An OrderedKey receives the key of an ordered put.
type OrderedKey struct{ key string }

// Key is empty until the attempt has committed.
func (k *OrderedKey) Key() string { return k.key }

// PutOrdered is Client.PutOrdered at the commit. Later scans of the prefix in this transaction fail
// with ErrFailedPrecondition. Option: WithTTL.
func (t *Txn) PutOrdered(prefix string, value []byte, opts ...Option) *OrderedKey {
	t.write(OpPutOrdered(prefix, value, opts...))
	key := &OrderedKey{}
	t.orderedKeys = append(t.orderedKeys, key)
	return key
}

// DeleteRange scans and deletes the keys, and returns their number.
func (t *Txn) DeleteRange(keys Range) (int, error) {
	if err := keys.checkExplicit(); err != nil {
		return 0, t.fail(err)
	}
	entries, err := t.Scan(keys)
	for _, entry := range entries {
		t.Delete(entry.Key)
	}
	return len(entries), t.fail(err)
}

// Require commits only if the conditions hold. Otherwise Transact returns a ConditionError, without
// another attempt.
func (t *Txn) Require(conditions ...Condition) {
	t.checkOpen()
	t.required = append(t.required, conditions...)
}

// OnCommit calls the function with the commit timestamp if this attempt commits.
func (t *Txn) OnCommit(callback func(timestamp uint64)) {
	t.checkOpen()
	t.onCommit = append(t.onCommit, callback)
}

// run calls the function, and returns the writes to commit. The ordered puts are the last ones.
func (t *Txn) run(function func(*Txn) error) ([]Op, error) {
	defer func() { t.finished = true }()
	if err := function(t); err != nil || t.err != nil {
		return nil, firstError(err, t.err)
	}
	if err := t.snapshot.fetch(t.writes.dependent(t.writes.compoundKeys())); err != nil {
		return nil, err
	}
	ops, err := t.writes.operations(&t.snapshot)
	return append(ops, t.ordered...), err
}
