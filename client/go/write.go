package kvd

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"kvd/internal/session"
	pb "kvd/kvdpb"
)

// Put sets the value, the TTL and the lease of a key. Options: WithTTL, WithLease, If.
func (c *Client) Put(ctx context.Context, key string, value []byte, opts ...Option) (version uint64, err error) {
	version, _, err = c.write(ctx, Op{kind: opPut, key: key, value: value}, opts)
	return version, err
}

// PutOrdered creates a unique key: the prefix and 32 hexadecimal digits. The keys of a prefix sort
// in commit order. Options: WithTTL, If.
func (c *Client) PutOrdered(ctx context.Context, prefix string, value []byte, opts ...Option) (key string, err error) {
	_, result, err := c.write(ctx, Op{kind: opPutOrdered, key: prefix, value: value}, opts)
	return result.Key, err
}

// Append extends a value. A missing key counts as empty. Option: If.
func (c *Client) Append(ctx context.Context, key string, suffix []byte, opts ...Option) (length int, err error) {
	_, result, err := c.write(ctx, OpAppend(key, suffix), opts)
	return result.Length, err
}

// Increment adds to a decimal integer. A missing key counts as 0. Options: WithTTL, If.
func (c *Client) Increment(ctx context.Context, key string, delta int64, opts ...Option) (sum int64, err error) {
	_, result, err := c.write(ctx, OpIncrement(key, delta), opts)
	return result.Sum, err
}

// Delete removes a key. Option: If.
func (c *Client) Delete(ctx context.Context, key string, opts ...Option) (existed bool, err error) {
	_, result, err := c.write(ctx, OpDelete(key), opts)
	return result.Existed, err
}

// SetTTL makes an existing key expire this long from now. Option: If.
func (c *Client) SetTTL(ctx context.Context, key string, ttl time.Duration, opts ...Option) (existed bool, err error) {
	_, result, err := c.write(ctx, OpSetTTL(key, ttl), opts)
	return result.Existed, err
}

// ExtendTTL adds to the remaining TTL. A key without a TTL stays without one. Option: If.
func (c *Client) ExtendTTL(ctx context.Context, key string, by time.Duration, opts ...Option) (existed bool, err error) {
	_, result, err := c.write(ctx, OpExtendTTL(key, by), opts)
	return result.Existed, err
}

// RemoveTTL removes the TTL of a key, but not its lease. Option: If.
func (c *Client) RemoveTTL(ctx context.Context, key string, opts ...Option) (existed bool, err error) {
	_, result, err := c.write(ctx, OpRemoveTTL(key), opts)
	return result.Existed, err
}

func (c *Client) write(ctx context.Context, op Op, opts []Option) (uint64, OpResult, error) {
	conditions := op.setOptions(opts)
	messages, err := conditionMessages(conditions)
	if err := firstError(op.check(), err); err != nil {
		return 0, OpResult{}, err
	}
	request, key := op.request(messages), op.key
	if request == nil {
		batch, err := c.Batch(ctx, Batch{If: conditions, Then: []Op{op}})
		if err != nil {
			return 0, OpResult{}, err
		}
		return batch.Version, batch.Results[0], nil
	}
	if len(conditions) > 0 {
		key = conditions[0].key()
	}
	r, err := session.Execute[*pb.WriteResponse](ctx, c.session, key, request)
	if err != nil {
		return 0, OpResult{}, err
	} else if !r.Applied {
		return 0, OpResult{}, conditionError(conditions, r.FailedCondition, r.CurrentVersion)
	}
	return r.Version, OpResult{Existed: r.Existed, Sum: r.Counter, Length: int(r.Length)}, nil
}

// request returns nil if the protocol has the operation only in batches.
func (op *Op) request(conditions []*pb.Condition) proto.Message {
	switch key := []byte(op.key); {
	case op.kind == opPut:
		return &pb.PutRequest{Key: key, Value: op.value, Crc32C: checksum(key, op.value), HasCrc32C: true,
			TtlMs: op.ttlMs, LeaseId: op.lease, Conditions: conditions}
	case op.kind == opAppend:
		return &pb.AppendRequest{Key: key, Suffix: op.value, Crc32C: checksum(key, op.value),
			HasCrc32C: true, Conditions: conditions}
	case op.kind == opDelete:
		return &pb.DeleteRequest{Key: key, Conditions: conditions}
	case op.kind == opIncrement && op.ttlMs == 0:
		return &pb.IncrementRequest{Key: key, Delta: op.delta, Conditions: conditions}
	}
	return nil
}

// DeleteRange deletes keys in steps, to each of which Config.Timeout applies. After an error, it
// returns the number that the completed steps have deleted. Clear is atomic.
func (c *Client) DeleteRange(ctx context.Context, keys Range) (deleted int64, err error) {
	err = keys.checkExplicit()
	for more := err == nil && !keys.empty(); more; {
		var step *pb.DeleteRangeResponse
		step, err = session.Execute[*pb.DeleteRangeResponse](ctx, c.session, keys.Start,
			&pb.DeleteRangeRequest{Range: keys.message()})
		deleted += int64(step.GetDeleted())
		keys.Start, more = string(step.GetResumeKey()), step.GetMore()
	}
	return deleted, err
}
