// Package collection stores JSON records with secondary indexes. The stores maintain the indexes,
// so at least one must have release 0.5.0 or later. Programs in other languages can share a
// collection, and SQL can read it.
package collection

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"kvd"
	"kvd/internal/errs"
	"kvd/internal/private"
	"kvd/internal/session"
	pb "kvd/kvdpb"
)

const nameBytesMax, idBytesMax = 512, 512

// ErrUniqueViolation means that another record has the same values in a unique index. Nothing was
// written, and a transaction can continue.
var ErrUniqueViolation = errs.UniqueViolation

var (
	sessionOf  = private.Session.(func(*kvd.Client) *session.Session)
	followPlan = private.FollowPlan.(func(*kvd.Txn, private.Planner) error)
)

// A Collection has records that encoding/json converts between T and a JSON object. Each method is
// atomic unless it says otherwise; those that end in In are a part of a transaction. It is safe for
// concurrent use.
type Collection[T any] struct {
	*untyped
	ttl *time.Duration // of the records that it writes; nil without WithTTL
}

// untyped has the state and the operations of a collection that do not depend on its record type.
type untyped struct {
	db        *kvd.Client
	name      string
	nameBytes []byte
	records   string // the prefix of their keys

	declaring sync.Mutex                            // orders the replacements of declared
	declared  atomic.Pointer[[]*pb.IndexDefinition] // never nil; the list is immutable
	warned    atomic.Bool                           // the current need for a repair has been logged
}

// Open returns the collection that owns the keys of NAME/, without contacting a store. A put drops
// the members of a record that T lacks; json.RawMessage keeps all. In an interface value, a number
// is a json.Number.
func Open[T any](db *kvd.Client, name string) (*Collection[T], error) {
	trimmed := strings.TrimSuffix(name, "/")
	for _, segment := range strings.Split(trimmed, "/")[1:] {
		if segment == "r" || segment == "i" || segment == "b" {
			return nil, invalid("the name %q has the segment %q, which belongs to an enclosing collection", trimmed, segment)
		}
	}
	if err := checkCount("the length of a collection's name", len(trimmed), nameBytesMax); err != nil {
		return nil, err
	}
	// The store also removes one trailing slash.
	if !strings.HasSuffix(trimmed, "/") {
		name = trimmed
	}
	u := &untyped{db: db, name: name, nameBytes: []byte(name), records: trimmed + "/r/"}
	u.declared.Store(new([]*pb.IndexDefinition))
	return &Collection[T]{untyped: u}, nil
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
	value, err := decode[T](data)
	if err != nil {
		return nil, errs.New(kvd.ErrFailedPrecondition, "key %q: %v", c.records+id, err)
	}
	return value, nil
}

func execute[R session.Response](ctx context.Context, u *untyped, request proto.Message) (R, error) {
	return session.Execute[R](ctx, sessionOf(u.db), u.name, request)
}

// noteRepair logs a warning when the collection begins to need a repair.
func (u *untyped) noteRepair(needed bool) {
	if u.warned.Load() != needed && u.warned.CompareAndSwap(!needed, needed) && needed {
		sessionOf(u.db).Logf("collection %q was written around its indexes, so queries may miss records: "+
			"run `kvctl collection repair`, or Repair", u.name)
	}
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
