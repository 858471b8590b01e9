package collection

import (
	"context"
	"time"

	"kvd"
	"kvd/internal/errs"
)

const pageRecordsDefault, pageRecordsMax = 100, 1000

// A Query selects records, in the order of an index's fields and then of the IDs.
type Query struct {
	Index      string // without it, the query lists all records by ID
	Values     []any  // of the first fields of the index
	Start, End any    // bounds of the next field; End is exclusive, and nil is the limit of the other bound's type
	Reverse    bool
	Limit      int    // up to 1,000; the default is 100
	PageToken  string // the NextToken of the previous page
}

// A Record is a result of a query.
type Record[T any] struct {
	ID    string
	Value T
}

// A Page has records at one timestamp.
type Page[T any] struct {
	Records   []Record[T]
	NextToken string // empty at the end; the page that it leads to may be empty
}

// Find returns one page of a query.
func (c *Collection[T]) Find(ctx context.Context, q Query) (Page[T], error) {
	return view(ctx, c.layout, func(txn *kvd.Txn) (Page[T], error) { return c.FindIn(txn, q) })
}

// FindIn is Find in a transaction.
func (c *Collection[T]) FindIn(txn *kvd.Txn, q Query) (Page[T], error) {
	stored, err := c.find(txn, q)
	if err != nil {
		return Page[T]{}, err
	}
	page := Page[T]{NextToken: stored.NextToken}
	for _, entry := range stored.Entries {
		id := entry.Key[len(c.records):]
		value, err := c.decode(id, entry.Value)
		if err != nil {
			return Page[T]{}, err
		}
		page.Records = append(page.Records, Record[T]{id, *value})
	}
	return page, nil
}

// find returns the keys and values of the records.
func (l *layout) find(txn *kvd.Txn, q Query) (page kvd.Page, _ error) {
	if q.Limit == 0 {
		q.Limit = pageRecordsDefault
	}
	if err := checkCount("Limit", q.Limit, pageRecordsMax); err != nil {
		return page, err
	} else if q.Index == "" && q.fields() == 0 {
		return q.scan(txn, kvd.Prefix(l.records))
	} else if q.Index == "" {
		return page, invalid("Values, Start and End need an Index")
	}
	indexes, err := l.readDefinition(txn)
	switch index, known := indexes[q.Index]; {
	case err != nil:
	case !known:
		err = errs.New(kvd.ErrNotFound, "collection %q has no index %q", l.name, q.Index)
	case index.State != Ready:
		err = errs.New(kvd.ErrFailedPrecondition, "index %q is %s: CreateIndex makes it ready", q.Index, index.State)
	case q.fields() > len(index.Fields):
		err = invalid("the query uses %d fields, but index %q has %q", q.fields(), q.Index, index.Fields)
	default:
		page, err = l.readEntries(txn, index, q)
	}
	if err != nil {
		return page, err
	}
	owners, err := l.readOwners(txn, indexes, page.Entries)
	for i, owner := range owners {
		if owner == nil {
			return page, errs.New(kvd.ErrFailedPrecondition, "the index entry %q does not match its record: "+
				"run `kvctl collection repair`, or Repair", page.Entries[i].Key)
		}
		page.Entries[i] = kvd.Entry{Key: l.records + owner.id, Value: owner.data}
	}
	return page, err
}

func (l *layout) readEntries(txn *kvd.Txn, index Index, q Query) (page kvd.Page, _ error) {
	base := l.entries + string(packString(index.Name))
	single := index.Unique && len(q.Values) == len(index.Fields) && q.PageToken == ""
	for _, value := range q.Values {
		packed, err := packArgument(value)
		if err != nil {
			return page, err
		}
		base, single = base+packed, single && packed != packedNull
	}
	if single { // a transaction can read many more keys than ranges
		value, err := txn.Get(base)
		if value != nil {
			page.Entries = []kvd.Entry{{Key: base, Value: value}}
		}
		return page, err
	}
	start, end, err := q.bounds()
	if err != nil {
		return page, err
	}
	return q.scan(txn, kvd.Range{Start: base + start, End: base + end})
}

const packedNull, aboveAll = "\x00", "\xff"

// typeRange returns the range of all packed values that have the type of this one.
func typeRange(packed string) kvd.Range {
	if booleans := (kvd.Range{Start: "\x26", End: "\x28"}); booleans.Contains(packed) {
		return booleans
	}
	return kvd.Prefix(packed[:1])
}

func packBound(bound any) (string, error) {
	switch bound.(type) {
	case time.Time, *time.Time:
		return "", invalid("a time.Time cannot be a bound, because its JSON text does not sort by time: " +
			"index an integer, such as UnixMilli()")
	}
	return packArgument(bound)
}

func (q Query) bounds() (start, end string, err error) {
	if start, err = packBound(q.Start); err == nil {
		end, err = packBound(q.End)
	}
	switch {
	case err != nil:
	case start == packedNull && end == packedNull:
		start, end = "", aboveAll
	case start == packedNull:
		start = typeRange(end).Start
	case end == packedNull:
		end = typeRange(start).End
	case start > end:
		err = invalid("Start %v is above End %v", q.Start, q.End)
	}
	return start, end, err
}

func (q Query) fields() int {
	if q.Start != nil || q.End != nil {
		return len(q.Values) + 1
	}
	return len(q.Values)
}

func (q Query) scan(txn *kvd.Txn, keys kvd.Range) (kvd.Page, error) {
	if q.Reverse {
		return txn.ScanPage(keys, q.Limit, q.PageToken, kvd.Reverse())
	}
	return txn.ScanPage(keys, q.Limit, q.PageToken)
}
