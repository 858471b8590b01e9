package recipes

import (
	"bytes"
	"context"
	"fmt"
	"hash/crc32"
	"regexp"
	"strings"
	"time"

	"kvd"
	"kvd/internal/errs"
)

const takenMark, delayedMark = "!", "@"

// queueKeys has the keys of docs/internals/queues.md, and the steps that move an item between them.
type queueKeys struct {
	db                              *kvd.Client
	name, counter                   string
	items, delayed, claims, waiters series
	attempts, origins, positions    string // prefixes
}

func newQueueKeys(db *kvd.Client, name string) queueKeys {
	return queueKeys{db: db, name: name, counter: name + "#", items: seriesOf(name + "/"),
		delayed: seriesOf(name + "/" + delayedMark), claims: seriesOf(name + "!"), waiters: seriesOf(name + "!?"),
		attempts: name + "!#", origins: name + "!=", positions: name + "!>"}
}

type item struct {
	position, origin   string
	value              []byte
	attempts           int64
	claimed, abandoned bool
}

var itemIDPattern = regexp.MustCompile(`^(@?[0-9]{16})-[0-9a-f]{8}$`)

func itemID(origin string, value []byte) string {
	return fmt.Sprintf("%s-%08x", origin, crc32.Checksum(value, crc32.MakeTable(crc32.Castagnoli)))
}

func (i item) id() string { return itemID(i.origin, i.value) }

func (k *queueKeys) position(key string) string { return key[len(k.items.prefix):] }

func (k *queueKeys) positionsOf(entries []kvd.Entry) (positions []string) {
	for _, entry := range entries {
		positions = append(positions, k.position(entry.Key))
	}
	return positions
}

func (k *queueKeys) readClaims(ctx context.Context, at uint64) (map[int64]bool, uint64, error) {
	taken := map[int64]bool{}
	at, err := k.claims.each(ctx, k.db, selection{at: at}, func(claim kvd.Entry) { taken[numberOf(claim)] = true })
	return taken, at, err
}

// readFree returns the keys of the first items without a claim, and the timestamp of its first read.
func (k *queueKeys) readFree(ctx context.Context, count int, at uint64) (free []kvd.Entry, _ uint64, _ error) {
	taken, timestamp, err := k.readClaims(ctx, at)
	if err == nil {
		_, err = k.items.each(ctx, k.db, selection{limit: len(taken) + count, at: at}, func(e kvd.Entry) {
			if !taken[numberOf(e)] && len(free) < count {
				free = append(free, e)
			}
		})
	}
	return free, timestamp, err
}

type reader interface {
	GetMany(keys []string) ([][]byte, error)
}

// load returns the items that exist at these positions.
func (k *queueKeys) load(from reader, positions ...string) (items []item, _ error) {
	var keys []string
	for _, p := range positions {
		keys = append(keys, k.items.prefix+p, k.claims.prefix+p, k.attempts+p, k.origins+p)
	}
	values, err := from.GetMany(keys)
	if err != nil {
		return nil, err
	}
	for i, position := range positions {
		value, claim, count, origin := values[4*i], values[4*i+1], values[4*i+2], values[4*i+3]
		if value == nil {
			continue
		}
		countKey := k.attempts + position
		if strings.HasPrefix(position, delayedMark) {
			countKey = k.items.prefix + position
			count, value, _ = bytes.Cut(value, []byte(":"))
		}
		one := item{position: position, origin: position, value: value, claimed: claim != nil,
			abandoned: claim == nil && bytes.HasSuffix(count, []byte(takenMark))}
		if len(origin) > 0 {
			one.origin = string(origin)
		}
		if one.attempts, err = parseCounter(countKey, bytes.TrimSuffix(count, []byte(takenMark))); err != nil {
			return nil, err
		}
		items = append(items, one)
	}
	return items, nil
}

func checkNumber(number int64) error {
	if number < 0 || number > numberMax {
		return errs.New(kvd.ErrLimitExceeded, "a work item has the number %d, it must be from 0 to %d", number, numberMax)
	}
	return nil
}

func putAtFreeNumber(txn *kvd.Txn, s series, number int64, value []byte) (int64, error) {
	for step := int64(1); number <= numberMax; number, step = number+step, step*2 {
		if stored, err := txn.Get(s.key(number)); stored == nil {
			txn.Put(s.key(number), value)
			return number, err
		}
	}
	return 0, checkNumber(number)
}

func (k *queueKeys) add(txn *kvd.Txn, value []byte, attempts int64, delay time.Duration) (position string, _ error) {
	if err := checkDelay(delay); err != nil {
		return "", err
	}
	// An item without room for its attempts would block the queue, so it is retried at once.
	const attemptsBytesMax = 21
	if delay > 0 && (attempts == 0 || len(value) <= kvd.MaxValueBytes-attemptsBytesMax) {
		due, err := putAtFreeNumber(txn, k.delayed, time.Now().Add(delay).UnixMicro(),
			fmt.Appendf(nil, "%d:%s", attempts, value))
		return k.position(k.delayed.key(due)), err
	}
	number, err := k.readCounter(txn)
	if err == nil {
		number, err = putAtFreeNumber(txn, k.items, number+1, value)
	}
	if err != nil {
		return "", err
	}
	txn.Put(k.counter, decimal(number))
	if position = k.position(k.items.key(number)); attempts > 0 {
		txn.Put(k.attempts+position, decimal(attempts))
	}
	return position, nil
}

func (k *queueKeys) remove(txn *kvd.Txn, one item) {
	txn.Delete(k.items.prefix + one.position)
	if !strings.HasPrefix(one.position, delayedMark) {
		txn.Delete(k.claims.prefix + one.position)
		txn.Delete(k.attempts + one.position)
	}
	k.forgetMove(txn, one.origin, one.position)
}

func (k *queueKeys) forgetMove(txn *kvd.Txn, origin, position string) {
	if origin != position {
		txn.Delete(k.origins + position)
		txn.Delete(k.positions + origin)
	}
}

func (k *queueKeys) move(txn *kvd.Txn, one item, delay time.Duration) error {
	k.remove(txn, one)
	position, err := k.add(txn, one.value, one.attempts, delay)
	txn.Put(k.origins+position, []byte(one.origin))
	txn.Put(k.positions+one.origin, []byte(position))
	return err
}

// update calls change in a transaction, unless another client has removed the item.
func (k *queueKeys) update(ctx context.Context, position string, change func(*kvd.Txn, item) error) error {
	return k.db.Transact(ctx, func(txn *kvd.Txn) error {
		found, err := k.load(txn, position)
		if len(found) == 0 {
			return err
		}
		return change(txn, found[0])
	})
}

func (k *queueKeys) cancel(txn *kvd.Txn, id string) (bool, error) {
	parts := itemIDPattern.FindStringSubmatch(id)
	if parts == nil {
		return false, errs.New(kvd.ErrInvalidArgument, "%.80q is not the ID of a work item", id)
	}
	origin, position := parts[1], parts[1]
	if moved, err := txn.Get(k.positions + origin); err != nil {
		return false, err
	} else if len(moved) > 0 {
		position = string(moved)
	}
	found, err := k.load(txn, position)
	if err == nil && len(found) == 0 && position != origin {
		// A client up to 0.3.0 has removed the item without these keys, or an undo has moved it back.
		k.forgetMove(txn, origin, position)
		found, err = k.load(txn, origin)
	}
	if len(found) == 0 {
		return false, err
	} else if found[0].claimed || found[0].id() != id {
		return false, nil
	}
	k.remove(txn, found[0])
	return true, nil
}
