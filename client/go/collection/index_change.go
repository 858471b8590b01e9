package collection

import (
	"context"

	"kvd"
	"kvd/internal/errs"
)

const (
	deletesPerStep       = 500
	absent         State = ""
)

// An indexChange builds or drops an index, in transactions that any client can continue.
type indexChange struct {
	*layout
	index   Index
	dropped string // the next step of a drop starts at this key, and so skips the deleted entries
	refusal error  // of the record that has ended the build
}

// CreateIndex builds an index while writes continue. It returns at once if the index exists, and
// continues an interrupted build. If a record cannot be indexed, it removes the index, and returns
// the error that a put of that record would.
func (l *layout) CreateIndex(ctx context.Context, index Index) error {
	if index.Fields == nil {
		index.Fields = []string{index.Name}
	}
	if err := index.check(); err != nil {
		return err
	}
	c := &indexChange{layout: l, index: index}
	state, err := c.step(ctx, c.add)
	for state == Dropping && err == nil {
		if err = c.finishDrop(ctx); err == nil {
			state, err = c.step(ctx, c.add)
		}
	}
	for state == Building {
		state, err = c.step(ctx, c.build)
	}
	if state == Dropping && err == nil {
		if err = c.finishDrop(ctx); err == nil {
			return c.refusal
		}
	}
	return err
}

// DropIndex removes an index and its entries.
func (l *layout) DropIndex(ctx context.Context, name string) (existed bool, err error) {
	c := &indexChange{layout: l, index: Index{Name: name}}
	state, err := c.step(ctx, func(_ *kvd.Txn, stored Index) (State, error) {
		if stored.State == absent {
			return absent, nil
		}
		return Dropping, nil
	})
	if state == absent {
		return false, err
	}
	return true, c.finishDrop(ctx)
}

// step runs one transaction, and stores the state that it returns. After an error it returns absent.
func (c *indexChange) step(ctx context.Context, next func(*kvd.Txn, Index) (State, error)) (State, error) {
	return transact(ctx, c.db, func(txn *kvd.Txn) (State, error) {
		indexes, err := c.readDefinition(txn)
		if err != nil {
			return absent, err
		}
		index, exists := indexes[c.index.Name]
		state, err := next(txn, index)
		if err != nil || state == index.State {
			return state, err
		}
		if !exists {
			index, err = c.index, checkCount("the number of indexes", len(indexes)+1, indexesMax)
		}
		if index.State = state; state == absent {
			delete(indexes, index.Name)
		} else {
			indexes[index.Name] = index
		}
		c.writeDefinition(txn, indexes)
		txn.Delete(c.cursors + index.Name)
		return state, err
	})
}

func (c *indexChange) add(txn *kvd.Txn, stored Index) (State, error) {
	if stored.State == absent {
		return Building, c.checkUnoccupied(txn)
	} else if stored.State != Dropping && stored.describe() != c.index.describe() {
		return absent, errs.New(kvd.ErrFailedPrecondition, "index %q already exists with %s: drop it first",
			stored.Name, stored.describe())
	}
	return stored.State, nil
}

func (c *indexChange) build(txn *kvd.Txn, stored Index) (State, error) {
	if stored.State == Dropping || stored.describe() != c.index.describe() {
		return absent, errs.New(kvd.ErrAborted, "index %q was dropped during its build", c.index.Name)
	} else if stored.State == Ready {
		return Ready, nil
	}
	last, err := txn.Get(c.cursors + stored.Name)
	if err != nil {
		return absent, err
	}
	found, err := c.checkRecords(txn, []Index{stored}, c.records+string(last)+"\x00")
	if err != nil {
		return absent, err
	} else if len(found.invalid) > 0 {
		c.refusal = found.invalid[0]
		return Dropping, nil
	}
	if found.repair(txn); found.isLast() {
		return Ready, nil
	}
	txn.Put(c.cursors+stored.Name, []byte(found.lastKey()[len(c.records):]))
	return Building, nil
}

func (c *indexChange) finishDrop(ctx context.Context) (err error) {
	for state := Dropping; state == Dropping; {
		state, err = c.step(ctx, c.drop)
	}
	return err
}

func (c *indexChange) drop(txn *kvd.Txn, stored Index) (State, error) {
	if stored.State != Dropping {
		return stored.State, nil
	}
	entries, err := txn.Scan(kvd.Prefix(c.entries+string(packString(stored.Name))).From(c.dropped), kvd.Limit(deletesPerStep))
	for _, entry := range entries {
		txn.Delete(entry.Key)
	}
	// The last step covers the whole index, which may have been built and dropped again meanwhile.
	next := ""
	if len(entries) == deletesPerStep {
		next = entries[len(entries)-1].Key
	} else if c.dropped == "" {
		return absent, err
	}
	txn.OnCommit(func(uint64) { c.dropped = next })
	return Dropping, err
}
