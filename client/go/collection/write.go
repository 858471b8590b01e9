package collection

import (
	"context"
	"time"

	"kvd"
	"kvd/internal/errs"
	pb "kvd/kvdpb"
)

// WithTTL returns a view of the collection whose puts and patches make the record expire after this
// time, from 1 millisecond to 10 years. Without it, a put removes a TTL, and a patch keeps it.
func (c *Collection[T]) WithTTL(ttl time.Duration) *Collection[T] {
	return &Collection[T]{c.untyped, &ttl}
}

// Put creates or replaces a record.
func (c *Collection[T]) Put(ctx context.Context, id string, value T) error {
	_, err := c.write(ctx, nil, pb.WriteRecordRequest_PUT, id, &value)
	return err
}

// PutIn is Put in a transaction.
func (c *Collection[T]) PutIn(txn *kvd.Txn, id string, value T) error {
	_, err := c.write(txn.Context(), txn, pb.WriteRecordRequest_PUT, id, &value)
	return err
}

// Patch changes some members of a record, and keeps the others, including those that T lacks. The
// JSON of patch is a merge patch (RFC 7396): null removes a member. A missing record stays missing.
func (c *Collection[T]) Patch(ctx context.Context, id string, patch any) (existed bool, err error) {
	return c.write(ctx, nil, pb.WriteRecordRequest_PATCH, id, patch)
}

// PatchIn is Patch in a transaction.
func (c *Collection[T]) PatchIn(txn *kvd.Txn, id string, patch any) (existed bool, err error) {
	return c.write(txn.Context(), txn, pb.WriteRecordRequest_PATCH, id, patch)
}

// Delete removes a record.
func (c *Collection[T]) Delete(ctx context.Context, id string) (existed bool, err error) {
	return c.write(ctx, nil, pb.WriteRecordRequest_DELETE, id, nil)
}

// DeleteIn is Delete in a transaction.
func (c *Collection[T]) DeleteIn(txn *kvd.Txn, id string) (existed bool, err error) {
	return c.write(txn.Context(), txn, pb.WriteRecordRequest_DELETE, id, nil)
}

// write takes a nil txn for a write that is not a part of a transaction.
func (c *Collection[T]) write(ctx context.Context, txn *kvd.Txn, action pb.WriteRecordRequest_Action,
	id string, value any) (existed bool, err error) {
	request := &pb.WriteRecordRequest{Name: c.nameBytes, Id: id, Action: action, Declared: *c.declared.Load()}
	if err = checkID(id); err == nil && action != pb.WriteRecordRequest_DELETE {
		err = setContent(request, value, c.ttl)
	}
	if err != nil {
		return false, err
	}
	var response *pb.WriteRecordResponse
	if txn == nil {
		response, err = execute[*pb.WriteRecordResponse](ctx, c.untyped, request)
	} else {
		err = followPlan(txn, func(plan *pb.TransactionPlan) (_ *pb.TransactionPlan, err error) {
			request.Plan = plan
			response, err = execute[*pb.WriteRecordResponse](ctx, c.untyped, request)
			return response.GetPlan(), err
		})
	}
	if err != nil {
		return false, err
	}
	c.noteRepair(response.NeedsRepair)
	return response.Existed, nil
}

func setContent(request *pb.WriteRecordRequest, value any, ttl *time.Duration) (err error) {
	if ttl != nil && *ttl < time.Millisecond {
		return errs.New(kvd.ErrLimitExceeded, "TTL is %v, it must be at least 1ms", *ttl)
	} else if ttl != nil {
		request.TtlMs = uint64(ttl.Milliseconds())
	}
	if request.Json, err = encode(value); err != nil {
		return invalid("record %q: %v", request.Id, err)
	}
	return nil
}

// Clear deletes all records, and keeps the indexes. It is not atomic, and can be repeated after an
// error. The number of deleted records omits those of a response that was lost.
func (u *untyped) Clear(ctx context.Context) (deleted int, err error) {
	for request := (&pb.ClearCollectionRequest{Name: u.nameBytes}); ; {
		response, err := execute[*pb.ClearCollectionResponse](ctx, u, request)
		deleted += int(response.GetDeleted())
		if request.PageToken = response.GetNextPageToken(); request.PageToken == "" {
			return deleted, err
		}
	}
}
