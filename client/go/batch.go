package kvd

import (
	"context"
	"time"

	"kvd/internal/errs"
	"kvd/internal/session"
	pb "kvd/kvdpb"
)

type opKind uint8

const (
	opPut opKind = iota
	opDelete
	opAppend
	opIncrement
	opPutOrdered
	opSetTTL
	opExtendTTL
	opRemoveTTL
)

var opKinds = [...]struct {
	name    string
	options optionKind
}{
	opPut: {"Put", optionTTL | optionLease}, opDelete: {"Delete", 0}, opAppend: {"Append", 0},
	opIncrement: {"Increment", optionTTL}, opPutOrdered: {"PutOrdered", optionTTL},
	opSetTTL: {"SetTTL", 0}, opExtendTTL: {"ExtendTTL", 0}, opRemoveTTL: {"RemoveTTL", 0},
}

// An Op is one write of a batch. It does not copy its value.
type Op struct {
	kind         opKind
	keepLifetime bool
	key          string
	value        []byte
	delta        int64
	ttlMs, lease uint64
	err          error
}

// OpPut is Client.Put in a batch.
func OpPut(key string, value []byte, opts ...Option) Op {
	return Op{kind: opPut, key: key, value: value}.with(opts)
}

// OpPutOrdered is Client.PutOrdered in a batch. The keys sort in the order of the operations.
func OpPutOrdered(prefix string, value []byte, opts ...Option) Op {
	return Op{kind: opPutOrdered, key: prefix, value: value}.with(opts)
}

// OpDelete is Client.Delete in a batch.
func OpDelete(key string) Op { return Op{kind: opDelete, key: key} }

// OpAppend is Client.Append in a batch.
func OpAppend(key string, suffix []byte) Op { return Op{kind: opAppend, key: key, value: suffix} }

// OpIncrement is Client.Increment in a batch.
func OpIncrement(key string, delta int64, opts ...Option) Op {
	return Op{kind: opIncrement, key: key, delta: delta}.with(opts)
}

// OpSetTTL is Client.SetTTL in a batch.
func OpSetTTL(key string, ttl time.Duration) Op {
	ms, err := millis(ttl, "TTL")
	return Op{kind: opSetTTL, key: key, ttlMs: ms, err: err}
}

// OpExtendTTL is Client.ExtendTTL in a batch.
func OpExtendTTL(key string, by time.Duration) Op {
	ms, err := millis(by, "the extension")
	return Op{kind: opExtendTTL, key: key, ttlMs: ms, err: err}
}

// OpRemoveTTL is Client.RemoveTTL in a batch.
func OpRemoveTTL(key string) Op { return Op{kind: opRemoveTTL, key: key} }

func (op Op) with(opts []Option) Op {
	if len(op.setOptions(opts)) > 0 {
		op.err = invalid("the option If does not apply to an operation: use Batch.If or Txn.Require")
	}
	return op
}

func (op *Op) setOptions(opts []Option) []Condition {
	o, err := parseOptions(opKinds[op.kind].name, opKinds[op.kind].options|optionIf, opts)
	if o.has(optionTTL) {
		op.ttlMs = o.ttlMs
	}
	op.lease, op.err = o.lease, firstError(op.err, err)
	return o.conditions
}

func (op *Op) check() error { return firstError(op.err, checkKey(op.key), checkValue(op.value)) }

func (op *Op) message() *pb.BatchOperation {
	m := &pb.BatchOperation{Key: []byte(op.key)}
	switch crc := checksum(m.Key, op.value); {
	case op.kind == opPut:
		m.Operation = &pb.BatchOperation_Put_{Put: &pb.BatchOperation_Put{Value: op.value, Crc32C: crc,
			HasCrc32C: true, TtlMs: op.ttlMs, LeaseId: op.lease, KeepLifetime: op.keepLifetime}}
	case op.kind == opPutOrdered:
		m.Operation = &pb.BatchOperation_OrderedPut_{OrderedPut: &pb.BatchOperation_OrderedPut{
			Value: op.value, Crc32C: crc, HasCrc32C: true, TtlMs: op.ttlMs}}
	case op.kind == opDelete:
		m.Operation = &pb.BatchOperation_Delete_{Delete: &pb.BatchOperation_Delete{}}
	case op.kind == opAppend:
		m.Operation = &pb.BatchOperation_Append_{Append: &pb.BatchOperation_Append{
			Suffix: op.value, Crc32C: crc, HasCrc32C: true}}
	case op.kind == opIncrement && op.ttlMs == 0:
		m.Operation = &pb.BatchOperation_Increment_{Increment: &pb.BatchOperation_Increment{Delta: op.delta}}
	case op.kind == opIncrement:
		m.Operation = &pb.BatchOperation_ExpiringIncrement_{
			ExpiringIncrement: &pb.BatchOperation_ExpiringIncrement{Delta: op.delta, TtlMs: op.ttlMs}}
	default:
		ttl := &pb.BatchOperation_ChangeTtl{Change: &pb.BatchOperation_ChangeTtl_Remove{Remove: true}}
		if op.kind == opSetTTL {
			ttl.Change = &pb.BatchOperation_ChangeTtl_SetMs{SetMs: op.ttlMs}
		} else if op.kind == opExtendTTL {
			ttl.Change = &pb.BatchOperation_ChangeTtl_ExtendMs{ExtendMs: op.ttlMs}
		}
		m.Operation = &pb.BatchOperation_ChangeTtl_{ChangeTtl: ttl}
	}
	return m
}

func opMessages(ops []Op) ([]*pb.BatchOperation, error) {
	messages := make([]*pb.BatchOperation, len(ops))
	for i := range ops {
		if err := ops[i].check(); err != nil {
			return nil, err
		}
		messages[i] = ops[i].message()
	}
	return messages, nil
}

// A Batch is an atomic write in any number of groups. A key may occur once in each branch.
type Batch struct {
	If   []Condition
	Then []Op
	Else []Op // applied if a condition does not hold; without it, that is a ConditionError
}

// BatchResult is the result of a Batch.
type BatchResult struct {
	ConditionsHeld bool
	Version        uint64     // of all written keys; 0 if none was written
	Results        []OpResult // one for each operation of the applied branch
}

// OpResult is the result of an Op.
type OpResult struct {
	Existed bool   // of a delete or a TTL change
	Sum     int64  // of an increment
	Length  int    // of the value after an append
	Key     string // of an ordered put
}

// Batch applies one branch of the batch atomically.
func (c *Client) Batch(ctx context.Context, batch Batch) (BatchResult, error) {
	if len(batch.If)+len(batch.Then) == 0 {
		return BatchResult{ConditionsHeld: true}, nil
	}
	response, err := c.sendBatch(ctx, batch, nil)
	if err != nil {
		return BatchResult{}, err
	}
	if !response.ConditionsHeld && len(batch.Else) == 0 {
		return BatchResult{}, conditionError(batch.If, response.FailedCondition, response.CurrentVersion)
	}
	results := make([]OpResult, len(response.Items))
	for i, item := range response.Items {
		results[i] = OpResult{item.Existed, item.Counter, int(item.Length), string(item.Key)}
	}
	return BatchResult{response.ConditionsHeld, response.Version, results}, nil
}

// sendBatch requires a condition or an operation. The group of the first one coordinates the write.
func (c *Client) sendBatch(ctx context.Context, batch Batch, reservation *pb.Reservation) (*pb.BatchResponse, error) {
	conditions, ifErr := conditionMessages(batch.If)
	operations, thenErr := opMessages(batch.Then)
	otherwise, elseErr := opMessages(batch.Else)
	if err := firstError(ifErr, thenErr, elseErr); err != nil {
		return nil, err
	}
	var key string
	if len(conditions) > 0 {
		key = batch.If[0].key()
	} else {
		key = batch.Then[0].key
	}
	response, err := session.Execute[*pb.BatchResponse](ctx, c.session, key, &pb.BatchRequest{
		Conditions: conditions, Operations: operations, Otherwise: otherwise, Reservation: reservation})
	if response.GetConditionsHeld() && len(response.Items) < len(operations) {
		return nil, errs.Unknown("the write", checkCount(len(response.Items), len(operations)))
	}
	return response, err
}
