package main

import (
	"errors"
	"strconv"
	"time"

	"kvd"
	"kvd/recipes"
)

func (v value) key() string { return v.at(0).text() }

func (v value) keys() kvd.Range {
	if prefix := v.option("prefix").text(); prefix != "" {
		return kvd.Prefix(prefix).From(v.key())
	}
	return kvd.Range{Start: v.key(), End: v.at(1).text()}
}

func (v value) condition() kvd.Condition {
	switch name, a := v.split(); name {
	case "held":
		return handle[recipes.Lock](a.at(0)).StillHeld()
	case "value_equals":
		return kvd.ValueEquals(a.key(), a.at(1).bytes())
	case "version_equals":
		return kvd.VersionEquals(a.key(), uint64(a.at(1).number()))
	case "unchanged":
		return kvd.Unchanged(a.keys(), uint64(a.at(2).number()))
	case "absent":
		return kvd.Absent(a.key())
	default:
		return kvd.Present(a.key())
	}
}

func (v value) options() (opts []kvd.Option) {
	for name, convert := range map[string]func(value) kvd.Option{
		"at":      func(o value) kvd.Option { return kvd.At(uint64(o.number())) },
		"stale":   func(o value) kvd.Option { return kvd.MaxStaleness(o.millis()) },
		"limit":   func(o value) kvd.Option { return kvd.Limit(o.number()) },
		"reverse": func(o value) kvd.Option { return kvd.Reverse() },
		"ttl":     func(o value) kvd.Option { return kvd.WithTTL(o.millis()) },
		"lease":   func(o value) kvd.Option { return kvd.WithLease(handle[kvd.Lease](o).ID()) },
		"when":    func(o value) kvd.Option { return kvd.If(each(o.items(), value.condition)...) },
	} {
		if option := v.option(name); option.json != nil {
			opts = append(opts, convert(option))
		}
	}
	return opts
}

func (v value) op() kvd.Op {
	switch name, a := v.split(); name {
	case "put":
		return kvd.OpPut(a.key(), a.at(1).bytes(), a.options()...)
	case "put_ordered":
		return kvd.OpPutOrdered(a.key(), a.at(1).bytes(), a.options()...)
	case "append":
		return kvd.OpAppend(a.key(), a.at(1).bytes())
	case "increment":
		return kvd.OpIncrement(a.key(), int64(a.at(1).number()), a.options()...)
	case "set_ttl":
		return kvd.OpSetTTL(a.key(), a.at(1).millis())
	case "extend_ttl":
		return kvd.OpExtendTTL(a.key(), a.at(1).millis())
	case "remove_ttl":
		return kvd.OpRemoveTTL(a.key())
	default:
		return kvd.OpDelete(a.key())
	}
}

func textOrNull(data []byte) any {
	if data == nil {
		return nil
	}
	return string(data)
}

func pair(entry kvd.Entry) list { return list{entry.Key, textOrNull(entry.Value)} }

var keySteps = map[string]step{
	"get":          func(a value) any { return textOrNull(must(db.Get(ctx, a.key(), a.options()...))) },
	"get_many":     func(a value) any { return each(must(db.GetMany(ctx, each(a.at(0).items(), value.text))), textOrNull) },
	"expires":      func(a value) any { return must(db.GetEntry(ctx, a.key())).ExpiresAt != 0 },
	"put":          func(a value) any { return must(db.Put(ctx, a.key(), a.at(1).bytes(), a.options()...)) },
	"put_ordered":  func(a value) any { return must(db.PutOrdered(ctx, a.key(), a.at(1).bytes(), a.options()...)) },
	"append":       func(a value) any { return must(db.Append(ctx, a.key(), a.at(1).bytes())) },
	"increment":    func(a value) any { return must(db.Increment(ctx, a.key(), int64(a.at(1).number()), a.options()...)) },
	"delete":       func(a value) any { return must(db.Delete(ctx, a.key())) },
	"delete_range": func(a value) any { return must(db.DeleteRange(ctx, a.keys())) },
	"set_ttl":      func(a value) any { return must(db.SetTTL(ctx, a.key(), a.at(1).millis())) },
	"extend_ttl":   func(a value) any { return must(db.ExtendTTL(ctx, a.key(), a.at(1).millis())) },
	"remove_ttl":   func(a value) any { return must(db.RemoveTTL(ctx, a.key())) },
	"scan":         func(a value) any { return each(must(db.Scan(ctx, a.keys(), a.options()...).All()), pair) },
	"transact":     transact,
	"ttl": func(a value) any {
		remaining, found, err := db.TTL(ctx, a.key())
		if !must(found, err) {
			return "missing"
		} else if remaining == 0 {
			return nil
		}
		return remaining.Round(time.Hour).Hours()
	},
	"values": func(a value) any {
		return each(must(db.Scan(ctx, kvd.Prefix(a.key())).All()), func(e kvd.Entry) any { return string(e.Value) })
	},
	"scan_page": func(a value) any {
		page := must(db.ScanPage(ctx, kvd.Prefix(a.key()), a.at(1).number(), a.option("page_token").text(), a.options()...))
		result := list{each(page.Entries, func(e kvd.Entry) any { return e.Key }), nil}
		if page.NextToken != "" {
			result[1] = page.NextToken
		}
		return result
	},
	"batch": func(a value) any {
		result, err := db.Batch(ctx, kvd.Batch{If: each(a.option("when").items(), value.condition),
			Then: each(a.at(0).items(), value.op), Else: each(a.at(1).items(), value.op)})
		return !errors.Is(err, kvd.ErrConditionFailed) && must(result, err).ConditionsHeld
	},
	"watch": func(a value) any {
		options := kvd.WatchOptions{After: uint64(a.at(1).number())}
		return keep(a.at(0), must(db.Watch(ctx, kvd.Range{Start: "a"}, options))) != nil
	},
	"next": func(a value) any {
		var rows list
		for len(rows) < a.at(1).number() {
			for _, change := range must(handle[kvd.Watcher](a.at(0)).Next(ctx)).Changes {
				rows = append(rows, pair(change.Entry))
			}
		}
		return rows
	},
	"mirror": func(a value) any { return keep(a.at(0), must(db.Mirror(ctx, kvd.Prefix(a.at(1).text())))) != nil },
	"mirrored": func(a value) any {
		mirror := handle[kvd.Mirror](a.at(0))
		check(mirror.WaitFor(ctx, uint64(a.at(1).number())))
		return each(must(mirror.Entries()), pair)
	},
}

// transact returns the results of the reads, the commit timestamp, or an ordered key.
func transact(a value) (result any) {
	check(db.Transact(ctx, func(txn *kvd.Txn) error {
		reads, ordered := list{}, []*kvd.OrderedKey{}
		for _, one := range a.at(0).items() {
			if name, args := one.split(); name == "put_ordered" {
				ordered = append(ordered, txn.PutOrdered(args.key(), args.at(1).bytes(), args.options()...))
			} else if read := txnStep(txn, name, args); read != nil {
				reads = append(reads, read)
			}
		}
		txn.OnCommit(func(timestamp uint64) {
			if result = reads; a.option("timestamp").flag() {
				result = timestamp
			} else if n := a.option("ordered_key"); n.json != nil {
				result = ordered[n.number()].Key()
			}
		})
		return nil
	}))
	return result
}

func txnStep(txn *kvd.Txn, name string, a value) any {
	switch name {
	case "get":
		return textOrNull(must(txn.Get(a.key())))
	case "scan":
		return each(must(txn.Scan(a.keys(), append(a.options(), kvd.Limit(a.at(2).number()))...)), pair)
	case "increment_all":
		return incrementAll(txn, a.key(), a.at(1).number())
	case "put":
		txn.Put(a.key(), a.at(1).bytes(), a.options()...)
	case "delete":
		txn.Delete(a.key())
	case "append":
		txn.Append(a.key(), a.at(1).bytes())
	case "increment":
		txn.Increment(a.key(), int64(a.at(1).number()), a.options()...)
	case "set_ttl":
		txn.SetTTL(a.key(), a.at(1).millis())
	case "extend_ttl":
		txn.ExtendTTL(a.key(), a.at(1).millis())
	case "remove_ttl":
		txn.RemoveTTL(a.key())
	case "require":
		txn.Require(a.at(0).condition())
	case "push":
		must(a.at(0).queue().PushIn(txn, a.at(1).bytes(), a.at(2).millis()))
	case "done":
		handle[recipes.Work](a.at(0)).DoneIn(txn)
	default:
		return recordStep(txn, name, a)
	}
	return nil
}

func integer(data []byte) int { return value{textOrNull(data)}.number() }

// incrementAll reads and then writes keys, and returns the sum of their old values.
func incrementAll(txn *kvd.Txn, prefix string, count int) (sum int) {
	keys := make([]string, count)
	for i := range keys {
		keys[i] = prefix + strconv.Itoa(i)
	}
	for i, old := range each(must(txn.GetMany(keys)), integer) {
		sum += old
		txn.Put(keys[i], []byte(strconv.Itoa(old+1)))
	}
	return sum
}
