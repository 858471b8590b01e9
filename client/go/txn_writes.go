package kvd

import (
	"sort"
	"strconv"

	"kvd/internal/errs"
)

// writeBuffer has for each key a put, a delete or neither, followed by modifications. It owns the
// values of its operations.
type writeBuffer map[string][]Op

func (k opKind) replaces() bool   { return k == opPut || k == opDelete }
func (k opKind) changesTTL() bool { return k == opSetTTL || k == opExtendTTL || k == opRemoveTTL }

func (b writeBuffer) add(op Op) {
	if writes := b[op.key]; len(writes) == 0 || op.kind.replaces() {
		b[op.key] = []Op{op}
	} else if !writes[len(writes)-1].absorb(op) {
		b[op.key] = append(writes, op)
	}
}

// modify adds a put that keeps the TTL and the lease, including those of earlier writes to its key.
func (b writeBuffer) modify(put Op) {
	earlier := b[put.key]
	if len(earlier) > 0 && earlier[0].kind.replaces() {
		put.keepLifetime, put.ttlMs, put.lease = earlier[0].keepLifetime, earlier[0].ttlMs, earlier[0].lease
	}
	b.add(put)
	for _, op := range earlier {
		if op.kind.changesTTL() {
			b.add(op)
		}
	}
}

// absorb merges the following modification into op, if that needs no read.
func (op *Op) absorb(next Op) (merged bool) {
	switch {
	case op.kind == opAppend && next.kind == opAppend:
		op.value = append(op.value, next.value...)
	case op.kind == opIncrement && next.kind == opIncrement && !overflows(op.delta, next.delta):
		op.delta += next.delta
	case !next.kind.changesTTL() || op.kind == opAppend || op.kind == opIncrement:
		return false
	case op.kind == opDelete:
	case next.kind == opExtendTTL:
		if op.keepLifetime {
			return false // the result depends on the stored TTL
		} else if op.ttlMs != 0 {
			op.ttlMs += next.ttlMs
		}
	case op.kind == opPut:
		op.ttlMs, op.keepLifetime = next.ttlMs, false
	default:
		*op = next
	}
	return true
}

func overflows(a, b int64) bool { return (a+b > a) != (b > 0) }

// dependent returns those keys whose stored values are still visible.
func (b writeBuffer) dependent(keys []string) (result []string) {
	for _, key := range keys {
		if writes := b[key]; len(writes) == 0 || !writes[0].kind.replaces() {
			result = append(result, key)
		}
	}
	return result
}

// apply returns a copy of the value after the key's writes. A missing value is nil.
func (b writeBuffer) apply(key string, value []byte) ([]byte, error) {
	if value != nil {
		value = clone(value)
	}
	for _, op := range b[key] {
		switch {
		case op.kind == opDelete:
			value = nil
		case op.kind == opPut || op.kind == opAppend && value == nil:
			value = clone(op.value)
		case op.kind == opAppend:
			value = append(value, op.value...)
		case op.kind == opIncrement:
			old, err := strconv.ParseInt(string(value), 10, 64)
			if value != nil && (err != nil || value[0] == '+') {
				return nil, errs.New(ErrFailedPrecondition, "the value of key %q is not a decimal 64-bit integer", key)
			} else if overflows(old, op.delta) {
				return nil, errs.New(ErrFailedPrecondition, "incrementing key %q would overflow a 64-bit integer", key)
			}
			value = strconv.AppendInt(nil, old+op.delta, 10)
		}
	}
	return value, nil
}

func (b writeBuffer) deletesIn(keys Range) (count uint64) {
	for key, writes := range b {
		if writes[len(writes)-1].kind == opDelete && keys.Contains(key) {
			count++
		}
	}
	return count
}

// overlay applies the writes within a range to its stored entries. The result is not sorted.
func (b writeBuffer) overlay(stored []Entry, keys Range) (entries []Entry, _ error) {
	modified := map[string][]byte{}
	for _, entry := range stored {
		if b[entry.Key] == nil {
			entries = append(entries, entry)
		} else {
			modified[entry.Key] = entry.Value
		}
	}
	for key := range b {
		if !keys.Contains(key) {
			continue
		}
		if value, err := b.apply(key, modified[key]); err != nil {
			return nil, err
		} else if value != nil {
			entries = append(entries, Entry{Key: key, Value: value})
		}
	}
	return entries, nil
}

// compoundKeys returns the keys whose writes no single operation expresses.
func (b writeBuffer) compoundKeys() (keys []string) {
	for key, writes := range b {
		if len(writes) > 1 {
			keys = append(keys, key)
		}
	}
	return keys
}

// operations returns one operation for each key. It requires the entries of the compound keys.
func (b writeBuffer) operations(reads *snapshot) (ops []Op, err error) {
	for _, key := range sortedKeys(b) {
		op := b[key][0]
		if len(b[key]) > 1 {
			if op, err = b.resultingPut(key, reads); err != nil {
				return nil, err
			}
		}
		ops = append(ops, op)
	}
	return ops, nil
}

func (b writeBuffer) resultingPut(key string, reads *snapshot) (result Op, err error) {
	stored := reads.entries[key]
	if result = OpDelete(key); stored != nil {
		result = Op{kind: opPut, key: key, keepLifetime: true}
	}
	for _, op := range b[key] {
		switch {
		case op.kind.replaces():
			result = op
			result.keepLifetime = op.keepLifetime && stored != nil
		case !op.kind.changesTTL():
			if result.kind == opDelete {
				result = Op{kind: opPut, key: key, ttlMs: op.ttlMs}
			}
		case result.keepLifetime && stored.Leased:
			return result, invalid("key %q has a lease, which a transaction cannot keep if it "+
				"combines %s with Append or Increment", key, opKinds[op.kind].name)
		case result.keepLifetime && op.kind == opExtendTTL && stored.ExpiresAt != 0:
			// If the TTL has changed since the snapshot, so has the version, and the commit fails.
			remaining, _, err := reads.client.TTL(reads.ctx, key)
			if err != nil {
				return result, err
			}
			result.ttlMs, result.keepLifetime = uint64(remaining.Milliseconds())+op.ttlMs, false
		default:
			result.absorb(op)
		}
	}
	result.value, err = b.apply(key, stored.value())
	return result, err
}

func sortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for key := range m {
		keys = append(keys, key)
	}
	sort.Strings(keys)
	return keys
}
