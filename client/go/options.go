package kvd

import (
	"time"

	"kvd/internal/errs"
	pb "kvd/kvdpb"
)

// The limits of keys and values.
const (
	MaxKeyBytes   = 4096
	MaxValueBytes = 8 << 20
)

const durationMax = 10 * 365 * 24 * time.Hour

type optionKind uint

const (
	optionAt optionKind = 1 << iota
	optionMaxStaleness
	optionLimit
	optionReverse
	optionKeysOnly
	optionTTL
	optionLease
	optionIf

	readOptions = optionAt | optionMaxStaleness
	pageOptions = readOptions | optionReverse | optionKeysOnly
)

// An Option modifies a read or write. A call refuses an option that does not apply to it.
type Option struct {
	kind       optionKind
	name       string
	number     uint64
	conditions []Condition
	err        error
}

// At reads the snapshot of a timestamp; 0 is the present. Other reads are linearizable.
func At(timestamp uint64) Option { return Option{kind: optionAt, name: "At", number: timestamp} }

// MaxStaleness lets any replica serve a read if its state is at most this old.
func MaxStaleness(age time.Duration) Option {
	ms, err := millis(age, "MaxStaleness")
	return Option{kind: optionMaxStaleness, name: "MaxStaleness", number: ms, err: err}
}

// Limit ends a scan after this many rows, at least 1.
func Limit(rows int) Option {
	option := Option{kind: optionLimit, name: "Limit", number: uint64(rows)}
	if rows < 1 {
		option.err = invalid("limit is %d, it must be at least 1", rows)
	}
	return option
}

// Reverse scans in descending order.
func Reverse() Option { return Option{kind: optionReverse, name: "Reverse"} }

// KeysOnly omits the values of a scan.
func KeysOnly() Option { return Option{kind: optionKeysOnly, name: "KeysOnly"} }

// WithTTL deletes the key after this time. An increment applies it only to a key that it creates.
func WithTTL(ttl time.Duration) Option {
	ms, err := millis(ttl, "TTL")
	return Option{kind: optionTTL, name: "WithTTL", number: ms, err: err}
}

// WithLease deletes the key of a put when the lease ends.
func WithLease(id uint64) Option { return Option{kind: optionLease, name: "WithLease", number: id} }

// If makes a write fail with a ConditionError unless all conditions hold.
func If(conditions ...Condition) Option {
	return Option{kind: optionIf, name: "If", conditions: conditions}
}

type options struct {
	given               optionKind
	read                *pb.ReadOptions
	limit, ttlMs, lease uint64
	conditions          []Condition
}

func (o options) has(kind optionKind) bool { return o.given&kind == kind }

func parseOptions(call string, allowed optionKind, list []Option) (o options, err error) {
	for _, option := range list {
		if option.kind&^allowed != 0 {
			return o, invalid("the option %s does not apply to %s", option.name, call)
		} else if option.err != nil {
			return o, option.err
		}
		o.given |= option.kind
		switch option.kind {
		case optionAt:
			o.read = snapshotAt(option.number)
		case optionMaxStaleness:
			o.read = &pb.ReadOptions{Consistency: pb.ReadOptions_BOUNDED_STALE, StalenessMsMax: option.number}
		case optionLimit:
			o.limit = option.number
		case optionTTL:
			o.ttlMs = option.number
		case optionLease:
			o.lease = option.number
		case optionIf:
			o.conditions = append(o.conditions, option.conditions...)
		}
	}
	if o.has(readOptions) {
		return o, invalid("give either At or MaxStaleness")
	}
	return o, nil
}

func snapshotAt(timestamp uint64) *pb.ReadOptions {
	return &pb.ReadOptions{Consistency: pb.ReadOptions_SNAPSHOT, Timestamp: timestamp}
}

// millis refuses less than a millisecond, which is usually a number without its unit.
func millis(duration time.Duration, name string) (uint64, error) {
	if duration < time.Millisecond || duration > durationMax {
		return 0, errs.New(ErrLimitExceeded, "%s is %v, it must be from 1ms to %v", name, duration, durationMax)
	}
	return uint64(duration.Milliseconds()), nil
}

func fromMillis(ms uint64) time.Duration { return time.Duration(ms) * time.Millisecond }

func checkKey(key string) error {
	if key == "" || len(key) > MaxKeyBytes {
		return errs.New(ErrLimitExceeded, "key has %d bytes, it must have 1 to %d", len(key), MaxKeyBytes)
	}
	return nil
}

func checkValue(value []byte) error {
	if len(value) > MaxValueBytes {
		return errs.New(ErrLimitExceeded, "value has %d bytes, the limit is %d", len(value), MaxValueBytes)
	}
	return nil
}
