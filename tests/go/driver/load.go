package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand"
	"sync"
	"sync/atomic"
	"time"

	"kvd"
)

// load runs the workloads of go_faults_test.py. A violated invariant ends the process.
type load struct {
	accounts, lists   []string
	began             time.Time
	mirror            *kvd.Mirror
	workers, watchers sync.WaitGroup
	stopping          atomic.Bool
	commits, elements atomic.Int64
	increments        atomic.Int64
	streams           [2]list

	mutex   sync.Mutex
	history list
}

var running load

var loadSteps = map[string]step{
	"start_load": running.start,
	"commits":    func(value) any { return running.commits.Load() },
	"stop_load":  running.stop,
	"open_scan":  func(a value) any { return keep(a.at(0), db.Scan(ctx, kvd.Prefix(a.at(1).text()))).Timestamp() },
	"read_scan": func(a value) any {
		scanner, keys := handle[kvd.Scanner](a.at(0)), list{}
		for len(keys) < a.at(1).number() && scanner.Next() {
			keys = append(keys, scanner.Item().Key)
		}
		return must(keys, scanner.Err())
	},
}

func (l *load) start(a value) any {
	l.accounts, l.lists, l.began = each(a.at(0).items(), value.text), each(a.at(1).items(), value.text), time.Now()
	l.mirror = must(db.Mirror(ctx, kvd.Prefix("t")))
	for i := range l.streams {
		l.watchers.Add(1)
		go l.follow(must(db.Watch(ctx, kvd.Prefix("t"), kvd.WatchOptions{})), &l.streams[i])
	}
	for _, work := range []func(){l.bank, l.bank, l.appendLists, l.appendLists, l.appendLists, l.appendLists, l.count} {
		l.workers.Add(1)
		go func(work func()) {
			defer l.workers.Done()
			for ; !l.stopping.Load(); time.Sleep(30 * time.Millisecond) {
				work()
			}
		}(work)
	}
	return nil
}

func (l *load) stop(value) any {
	l.stopping.Store(true)
	l.workers.Wait()
	for !l.listTransaction(l.lists, []string{}) {
	}
	end := must(db.Put(ctx, "the end", nil))
	l.watchers.Wait()
	check(l.mirror.WaitFor(ctx, end))
	return map[string]any{"end": end, "history": l.history, "streams": l.streams}
}

func (l *load) follow(watcher *kvd.Watcher, stream *list) {
	defer l.watchers.Done()
	for ended := false; !ended; {
		for _, change := range must(watcher.Next(ctx)).Changes {
			*stream = append(*stream, list{change.Version, change.Key, textOrNull(change.Value)})
			ended = ended || change.Key == "the end"
		}
	}
}

// transact returns the outcome. Short deadlines end calls in all their phases.
func (l *load) transact(function func(*kvd.Txn) error) string {
	timeouts := []time.Duration{time.Duration(rand.Intn(5e6)), 300 * time.Millisecond, 10 * time.Second}
	ctx, cancel := context.WithTimeout(ctx, timeouts[rand.Intn(len(timeouts))])
	defer cancel()
	err := db.Transact(ctx, function)
	if errors.Is(err, kvd.ErrTimeout) {
		return "aborted"
	} else if errors.Is(err, kvd.ErrOutcomeUnknown) {
		return "unknown"
	}
	check(err)
	l.commits.Add(1)
	return "committed"
}

func sample(keys []string, count int) []string {
	return each(rand.Perm(len(keys))[:count], func(i int) string { return keys[i] })
}

func expect(name string, found, wanted int) {
	if found != wanted {
		panic(fmt.Sprintf("%s is %d instead of %d", name, found, wanted))
	}
}

func (l *load) bank() {
	l.transact(func(txn *kvd.Txn) error {
		pair := sample(l.accounts, 2)
		balance, err := txn.Get(pair[0])
		txn.Put(pair[0], fmt.Append(nil, integer(balance)-7))
		txn.Increment(pair[1], 7)
		return err
	})
	l.transact(func(txn *kvd.Txn) error {
		total := 0
		for _, account := range l.accounts {
			balance, _ := txn.Get(account) // an ignored error must prevent the commit
			total += integer(balance)
		}
		txn.OnCommit(func(uint64) { expect("the total", total, 0) })
		return nil
	})
	mirrored, total := map[string][]byte{}, 0
	for _, entry := range must(l.mirror.Entries()) {
		mirrored[entry.Key] = entry.Value
	}
	for _, account := range l.accounts {
		total += integer(mirrored[account])
	}
	expect("the mirror's total", total, 0)
}

func (l *load) count() {
	expect("the counter", int(must(db.Increment(ctx, "tz", 1))), int(l.increments.Add(1)))
}

func (l *load) appendLists() {
	l.listTransaction(sample(l.lists, rand.Intn(3)), sample(l.lists, rand.Intn(3)))
}

func (l *load) listTransaction(reads, appends []string) (committed bool) {
	entry := map[string]any{"began": time.Since(l.began), "element": l.elements.Add(1), "reads": list{}, "appends": appends}
	entry["outcome"] = l.transact(func(txn *kvd.Txn) error {
		seen := each(reads, func(key string) list {
			elements, _ := txn.Get(key)
			return list{key, each(bytes.Fields(elements), integer)}
		})
		for _, key := range appends {
			txn.Append(key, fmt.Appendf(nil, "%d ", entry["element"]))
		}
		txn.OnCommit(func(uint64) { entry["reads"], entry["ended"], committed = seen, time.Since(l.began), true })
		return nil
	})
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.history = append(l.history, entry)
	return committed
}
