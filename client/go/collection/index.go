package collection

import (
	"context"
	"errors"
	"reflect"

	"kvd"
	pb "kvd/kvdpb"
)

const changeWaitMillis = 30_000

// State is the state of an index.
type State string

// Only a Ready index serves queries.
const (
	Building State = "building"
	Ready    State = "ready"
	Dropping State = "dropping"
)

var states = map[pb.IndexDefinition_State]State{
	pb.IndexDefinition_BUILDING: Building, pb.IndexDefinition_READY: Ready, pb.IndexDefinition_DROPPING: Dropping}

// An Index orders records by some of their fields.
type Index struct {
	Name   string   `json:"-"`
	Fields []string `json:"fields"` // paths of JSON members, such as "address.city"; the default is Name
	Unique bool     `json:"unique"` // does not apply to records with a null or missing field
	State  State    `json:"state"`  // CreateIndex ignores it
}

// CreateIndex builds an index while writes continue, and returns at once if the index exists. The
// build continues if ctx ends. If a record cannot be indexed, the index is removed, and the error is
// the one that a put of that record would return. A field must be a member that T can have, and
// whose JSON sorts like its value.
//
// The Collection remembers the index: its queries fail if the name is given other fields, and its
// writes do not ignore the index if the collection's definition is deleted.
func (c *Collection[T]) CreateIndex(ctx context.Context, index Index) error {
	definition := &pb.IndexDefinition{Name: index.Name, Fields: append([]string{}, index.Fields...), Unique: index.Unique}
	if index.Fields == nil {
		definition.Fields = []string{index.Name}
	}
	for _, path := range definition.Fields {
		if err := checkField(reflect.TypeOf((*T)(nil)).Elem(), path); err != nil {
			return invalid("index %q cannot have the field %q: %v", index.Name, path, err)
		}
	}
	_, err := c.changeIndex(ctx, &pb.ChangeIndexRequest{Index: definition})
	if err == nil {
		c.declare(index.Name, definition)
	}
	return err
}

// DropIndex removes an index and its entries. The removal continues if ctx ends.
func (u *untyped) DropIndex(ctx context.Context, name string) (existed bool, err error) {
	u.declare(name, nil)
	return u.changeIndex(ctx, &pb.ChangeIndexRequest{Index: &pb.IndexDefinition{Name: name}, Drop: true})
}

func (u *untyped) changeIndex(ctx context.Context, request *pb.ChangeIndexRequest) (existed bool, _ error) {
	for request.Name = u.nameBytes; ; {
		request.Wait = &pb.WaitOptions{Ms: changeWaitMillis, Continues: true}
		response, err := execute[*pb.ChangeIndexResponse](ctx, u, request)
		if existed = existed || response.GetExisted(); err != nil || response.Done {
			return existed, err
		}
		request.Begun = response.Begun
	}
}

// declare replaces the declaration of an index, or removes it if definition is nil.
func (u *untyped) declare(name string, definition *pb.IndexDefinition) {
	u.declaring.Lock()
	defer u.declaring.Unlock()
	var declared []*pb.IndexDefinition
	for _, other := range *u.declared.Load() {
		if other.Name != name {
			declared = append(declared, other)
		}
	}
	if definition != nil {
		declared = append(declared, definition)
	}
	u.declared.Store(&declared)
}

// declaredFields returns nil for an index that this object has not created.
func (u *untyped) declaredFields(name string) []string {
	for _, index := range *u.declared.Load() {
		if index.Name == name {
			return index.Fields
		}
	}
	return nil
}

// A Description is the state of a collection.
type Description struct {
	Indexes     []Index // by name, including those that are being built or dropped
	NeedsRepair bool    // a write has bypassed the indexes, so queries may miss records until Repair
}

// Describe returns the state of the collection, or kvd.ErrNotFound if it has never been written.
func (u *untyped) Describe(ctx context.Context) (Description, error) {
	response, err := execute[*pb.GetCollectionResponse](ctx, u, &pb.GetCollectionRequest{Name: u.nameBytes})
	if err != nil {
		return Description{}, err
	}
	u.noteRepair(response.NeedsRepair)
	description := Description{NeedsRepair: response.NeedsRepair}
	for _, index := range response.Indexes {
		description.Indexes = append(description.Indexes, Index{index.Name, index.Fields, index.Unique, states[index.State]})
	}
	return description, nil
}

// Indexes returns all indexes by name, including those that are being built or dropped.
func (u *untyped) Indexes(ctx context.Context) ([]Index, error) {
	description, err := u.Describe(ctx)
	if errors.Is(err, kvd.ErrNotFound) {
		return nil, nil
	}
	return description.Indexes, err
}
