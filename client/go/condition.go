package kvd

import pb "kvd/kvdpb"

// A Condition is a test of the stored data. It is immutable.
type Condition struct{ message *pb.Condition }

// ValueEquals holds if the key exists with this value.
func ValueEquals(key string, value []byte) Condition {
	return Condition{&pb.Condition{Key: []byte(key), Test: &pb.Condition_ValueEquals{ValueEquals: clone(value)}}}
}

// VersionEquals holds if the key exists with this version.
func VersionEquals(key string, version uint64) Condition {
	return Condition{&pb.Condition{Key: []byte(key), Test: &pb.Condition_VersionEquals{VersionEquals: version}}}
}

// Absent holds if the key is missing.
func Absent(key string) Condition {
	return Condition{&pb.Condition{Key: []byte(key), Test: &pb.Condition_Absent{Absent: true}}}
}

// Present holds if the key exists.
func Present(key string) Condition {
	return Condition{&pb.Condition{Key: []byte(key), Test: &pb.Condition_Absent{Absent: false}}}
}

// Unchanged holds if no key of the range was written or deleted after the timestamp.
func Unchanged(keys Range, since uint64) Condition {
	test := &pb.Condition_Unchanged{End: []byte(keys.End), Since: since}
	return Condition{&pb.Condition{Key: []byte(keys.From(lowestKey).Start),
		Test: &pb.Condition_Unchanged_{Unchanged: test}}}
}

// alwaysHolds only makes a commit lock the range.
func alwaysHolds(keys Range) Condition { return Unchanged(keys, 1<<64-2) }

func (c Condition) key() string { return string(c.message.GetKey()) }

func (c Condition) keys() Range {
	if test := c.message.GetUnchanged(); test != nil {
		return Range{c.key(), string(test.End)}
	}
	return SingleKey(c.key())
}

func conditionMessages(conditions []Condition) ([]*pb.Condition, error) {
	messages := make([]*pb.Condition, len(conditions))
	for i, condition := range conditions {
		if messages[i] = condition.message; messages[i] == nil {
			return nil, invalid("a condition is the zero Condition")
		}
	}
	return messages, nil
}

func conditionError(conditions []Condition, failed uint32, version uint64) error {
	err := &ConditionError{CurrentVersion: version}
	if int(failed) < len(conditions) {
		err.Key = conditions[failed].key()
	}
	return err
}
