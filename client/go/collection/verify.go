package collection

import (
	"context"
	"fmt"

	"kvd"
	"kvd/internal/errs"
)

const examplesMax = 20

// A Report counts the findings of Verify or Repair.
type Report struct {
	Records  int
	Missing  int // entries that a record lacks
	Stale    int // entries that belong to no record
	Invalid  int // records that cannot be indexed; only a put or delete corrects them
	Examples []string
}

// Verify compares the indexes with the records, while writes continue.
func (l *layout) Verify(ctx context.Context) (Report, error) { return l.verify(ctx, false) }

// Repair is Verify, and corrects the indexes. It never changes a record.
func (l *layout) Repair(ctx context.Context) (Report, error) { return l.verify(ctx, true) }

type pageCheck func(txn *kvd.Txn, indexes definition, start string) (findings, error)

func (l *layout) verify(ctx context.Context, repair bool) (report Report, err error) {
	checkReady := func(txn *kvd.Txn, indexes definition, start string) (findings, error) {
		return l.checkRecords(txn, indexes.in(Ready), start)
	}
	if _, err = l.pass(ctx, l.checkEntries, repair, &report); err == nil {
		report.Records, err = l.pass(ctx, checkReady, repair, &report)
	}
	return report, err
}

func (l *layout) pass(ctx context.Context, check pageCheck, repair bool, report *Report) (rows int, _ error) {
	start := ""
	checkPage := func(txn *kvd.Txn) (findings, error) {
		if stored, err := txn.Get(l.definition); stored == nil && err == nil {
			return findings{}, errs.New(kvd.ErrNotFound, "%q is not a collection: key %q is missing", l.name, l.definition)
		}
		indexes, err := l.readDefinition(txn)
		if err != nil {
			return findings{}, err
		}
		return check(txn, indexes, start)
	}
	for {
		found, err := view(ctx, l, checkPage)
		if err == nil && repair && len(found.missing)+len(found.stale) > 0 {
			found, err = transact(ctx, l.db, func(txn *kvd.Txn) (findings, error) {
				found, err := checkPage(txn)
				found.repair(txn)
				return found, err
			})
		}
		if err != nil {
			return rows, err
		}
		report.add(found)
		if rows += len(found.rows); found.isLast() {
			return rows, nil
		}
		start = found.lastKey() + "\x00"
	}
}

func (r *Report) add(found findings) {
	note := func(count *int, format string, args ...any) {
		if *count++; len(r.Examples) < examplesMax {
			r.Examples = append(r.Examples, fmt.Sprintf(format, args...))
		}
	}
	for _, err := range found.invalid {
		note(&r.Invalid, "%v", err)
	}
	for key, id := range found.missing {
		note(&r.Missing, "record %q lacks the entry %q", id, key)
	}
	for _, key := range found.stale {
		note(&r.Stale, "the entry %q belongs to no record", key)
	}
}

// findings are the result of checking one page.
type findings struct {
	rows    []kvd.Entry
	missing map[string]string // entries, with the IDs of their records
	stale   []string
	invalid []error // one for each invalid record
}

func (f findings) isLast() bool    { return len(f.rows) < recordsPerRead }
func (f findings) lastKey() string { return f.rows[len(f.rows)-1].Key }

func (f findings) repair(txn *kvd.Txn) {
	for _, key := range f.stale {
		txn.Delete(key)
	}
	for key, id := range f.missing {
		txn.Put(key, packString(id))
	}
}

func (l *layout) checkEntries(txn *kvd.Txn, indexes definition, start string) (found findings, err error) {
	if found.rows, err = txn.Scan(kvd.Prefix(l.entries).From(start), kvd.Limit(recordsPerRead)); err != nil {
		return found, err
	}
	owners, err := l.readOwners(txn, indexes, found.rows)
	for i, owner := range owners {
		if key := found.rows[i].Key; owner == nil && indexes[l.indexOf(key)].State != Dropping {
			found.stale = append(found.stale, key)
		}
	}
	return found, err
}

// A wantedEntry is an entry that a record of the page produces.
type wantedEntry struct {
	row   int
	id    string
	index Index
}

func (l *layout) checkRecords(txn *kvd.Txn, indexes []Index, start string) (findings, error) {
	rows, err := txn.Scan(kvd.Prefix(l.records).From(start), kvd.Limit(recordsPerRead))
	if err != nil {
		return findings{}, err
	}
	found := findings{rows: rows, missing: map[string]string{}}
	keys, wanted, problems := l.wantedEntries(indexes, rows)
	stored, err := txn.GetMany(keys)
	for i, value := range stored {
		want, other := wanted[i], found.missing[keys[i]]
		if idInEntry(value) == want.id {
			continue
		} else if value != nil {
			owners, err := l.readOwners(txn, definition{want.index.Name: want.index}, []kvd.Entry{{Key: keys[i], Value: value}})
			if err != nil {
				return found, err
			} else if owners[0] != nil {
				other = owners[0].id
			}
		}
		if other != "" {
			problems[want.row] = uniqueViolation(want.index, want.id, other)
		} else {
			found.missing[keys[i]] = want.id
		}
	}
	for _, problem := range problems {
		if problem != nil {
			found.invalid = append(found.invalid, problem)
		}
	}
	return found, err
}

// wantedEntries also returns the error of each row, or nil.
func (l *layout) wantedEntries(indexes []Index, rows []kvd.Entry) (keys []string, wanted []wantedEntry, problems []error) {
	for i, row := range rows {
		parsed, problem := parseRecord(row.Key[len(l.records):], row.Value)
		for _, index := range indexes {
			if key, err := l.entry(index, parsed); err != nil {
				problem = err
			} else if key != "" {
				keys, wanted = append(keys, key), append(wanted, wantedEntry{i, parsed.id, index})
			}
		}
		problems = append(problems, problem)
	}
	return keys, wanted, problems
}
