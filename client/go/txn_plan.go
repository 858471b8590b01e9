package kvd

import (
	"bytes"
	"errors"

	"kvd/internal/errs"
	"kvd/internal/private"
	"kvd/internal/session"
	pb "kvd/kvdpb"
)

// followPlan makes an operation of a queue or collection a part of the transaction. The store plans
// the operation, until its reads have the same results as in the transaction. An operation that
// fails adds no write.
func (t *Txn) followPlan(planner private.Planner) error {
	t.checkOpen()
	for known := []*pb.PlannedRead(nil); t.err == nil; {
		plan, err := planner(&pb.TransactionPlan{Reads: known})
		if errors.Is(err, ErrInvalidArgument) {
			return err
		} else if err != nil {
			return t.fail(err) // as after a failed read
		} else if plan == nil {
			return t.fail(errs.New(ErrCorruption, "the response lacks the plan of the transaction"))
		}
		known = plan.Reads
		if differed, err := t.repeatReads(known); err != nil {
			return err
		} else if differed {
			continue
		} else if plan.Error == nil {
			return t.addPlanned(plan.Writes)
		}
		// After a conflict, the store plans another position for the item of a queue.
		if conflict, err := session.StatusError(plan.Error); !conflict {
			return err
		}
	}
	return t.err
}

// repeatReads replaces the results of the reads by those of the transaction.
func (t *Txn) repeatReads(reads []*pb.PlannedRead) (differed bool, _ error) {
	var keys []string
	for _, read := range reads {
		if len(read.End) == 0 {
			keys = append(keys, string(read.Key))
		}
	}
	values, err := t.GetMany(keys)
	if err != nil {
		return false, err
	}
	for _, read := range reads {
		var rows []*pb.PlannedRead_Row
		if len(read.End) > 0 {
			if rows, err = t.repeatScan(read); err != nil {
				return false, err
			}
		} else {
			if values[0] != nil {
				rows = []*pb.PlannedRead_Row{{Key: read.Key, Value: values[0]}}
			}
			values = values[1:]
		}
		read.Rows, differed = rows, differed || !sameRows(read.Rows, rows)
	}
	return differed, nil
}

func (t *Txn) repeatScan(read *pb.PlannedRead) (rows []*pb.PlannedRead_Row, _ error) {
	o := options{limit: read.Limit}
	if read.Reverse {
		o.given = optionReverse
	}
	entries, err := t.scan(Range{string(read.Key), string(read.End)}, o)
	for _, entry := range entries {
		rows = append(rows, &pb.PlannedRead_Row{Key: []byte(entry.Key), Value: entry.Value})
	}
	return rows, err
}

func sameRows(a, b []*pb.PlannedRead_Row) bool {
	for i := 0; i < len(a) && i < len(b); i++ {
		if !bytes.Equal(a[i].Key, b[i].Key) || !bytes.Equal(a[i].Value, b[i].Value) {
			return false
		}
	}
	return len(a) == len(b)
}

func (t *Txn) addPlanned(writes []*pb.BatchOperation) error {
	for _, write := range writes {
		key, put := string(write.Key), write.GetPut()
		switch op := (Op{kind: opPut, key: key, value: put.GetValue()}); {
		case write.GetDelete() != nil:
			t.Delete(key)
		case put == nil:
			return t.fail(errs.New(ErrCorruption, "the planned write to key %q is not a put or delete", key))
		case put.KeepLifetime:
			op.keepLifetime = true
			t.writes.modify(op)
		default:
			op.ttlMs, op.lease = put.TtlMs, put.LeaseId
			t.write(op)
		}
	}
	return t.err
}
