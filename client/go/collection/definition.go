package collection

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"sort"
	"strings"
	"unicode/utf8"

	"kvd"
	"kvd/internal/errs"
)

const format, indexesMax, fieldsMax = 1, 32, 8

// State is the state of an index.
type State string

// Only a Ready index serves queries.
const (
	Building State = "building"
	Ready    State = "ready"
	Dropping State = "dropping"
)

// An Index orders records by some of their fields.
type Index struct {
	Name   string   `json:"-"`
	Fields []string `json:"fields"` // paths of JSON members, such as "address.city"; the default is Name
	Unique bool     `json:"unique"` // does not apply to records with a null or missing field
	State  State    `json:"state"`  // CreateIndex ignores it
}

var indexName = regexp.MustCompile(`^[A-Za-z0-9_.-]{1,64}$`)

func (i Index) check() error {
	if !indexName.MatchString(i.Name) {
		return invalid("the index name %.80q must have 1 to 64 letters, digits, underscores, dots or hyphens", i.Name)
	}
	for _, path := range i.Fields {
		if strings.Contains("."+path+".", "..") || !utf8.ValidString(path) {
			return invalid("field %.80q is not a path of names, separated by dots", path)
		}
	}
	return checkCount("the number of fields of index "+i.Name, len(i.Fields), fieldsMax)
}

func (i Index) describe() string {
	return fmt.Sprintf("the fields %q and Unique=%t", i.Fields, i.Unique)
}

type definition map[string]Index

// in returns the indexes with these states, by name.
func (d definition) in(states ...State) (indexes []Index) {
	for _, index := range d {
		for _, state := range states {
			if index.State == state {
				indexes = append(indexes, index)
			}
		}
	}
	sort.Slice(indexes, func(i, j int) bool { return indexes[i].Name < indexes[j].Name })
	return indexes
}

func decodeDefinition(data []byte) (definition, error) {
	var stored struct {
		Format  int
		Indexes map[string]struct {
			Fields []string
			Unique *bool
			State  State
		}
	}
	if err := json.Unmarshal(data, &stored); err != nil {
		return nil, err
	} else if stored.Format != format {
		return nil, fmt.Errorf("it has format %d, this client knows %d", stored.Format, format)
	} else if stored.Indexes == nil {
		return nil, errors.New(`it lacks "indexes"`)
	}
	indexes := definition{}
	for name, one := range stored.Indexes {
		if one.Unique == nil || one.State != Building && one.State != Ready && one.State != Dropping {
			return nil, fmt.Errorf(`index %q lacks "unique" or a known "state"`, name)
		}
		indexes[name] = Index{name, one.Fields, *one.Unique, one.State}
		if err := indexes[name].check(); err != nil {
			return nil, err
		}
	}
	return indexes, nil
}

func (l *layout) parseDefinition(data []byte) (definition, error) {
	if data == nil {
		return definition{}, nil
	}
	indexes, err := decodeDefinition(data)
	if err != nil {
		return nil, errs.New(kvd.ErrFailedPrecondition, "key %q is not a valid definition of a collection: %v", l.definition, err)
	}
	return indexes, nil
}

func (l *layout) readDefinition(txn *kvd.Txn) (definition, error) {
	data, err := txn.Get(l.definition)
	if err != nil {
		return nil, err
	}
	return l.parseDefinition(data)
}

// checkUnoccupied precedes the first definition. A new collection would take existing keys for its
// entries, and a repair would delete them.
func (l *layout) checkUnoccupied(txn *kvd.Txn) error {
	if stored, err := txn.Get(l.definition); stored != nil || err != nil {
		return err
	}
	found, err := txn.Scan(kvd.Prefix(l.entries), kvd.Limit(1))
	if len(found) > 0 {
		return errs.New(kvd.ErrFailedPrecondition, "%q cannot become a collection: key %q is in the range of "+
			"its indexes; choose another name, or delete the prefix %q", l.name, found[0].Key, l.entries)
	}
	return err
}

func (l *layout) writeDefinition(txn *kvd.Txn, indexes definition) {
	data, _ := encode(map[string]any{"format": format, "indexes": indexes}) // cannot fail for these types
	txn.Put(l.definition, data)
}

// Indexes returns all indexes by name, including those that are being built or dropped.
func (l *layout) Indexes(ctx context.Context) ([]Index, error) {
	indexes, err := transact(ctx, l.db, l.readDefinition)
	return indexes.in(Building, Ready, Dropping), err
}
