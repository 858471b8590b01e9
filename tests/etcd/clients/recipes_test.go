package clients

// The packages concurrency and contrib/recipes, with contenders at different nodes.

import (
	"fmt"
	"sort"
	"strconv"
	"sync/atomic"
	"testing"

	"../harness"
	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	recipe "go.etcd.io/etcd/contrib/recipes"
)

// increment loses updates unless its callers exclude each other.
func (f *fixture) increment(c *clientv3.Client) {
	count := 0
	for _, kv := range must(c.Get(f.ctx, f.prefix+"count")).Kvs {
		count = must(strconv.Atoi(string(kv.Value)))
	}
	must(c.Put(f.ctx, f.prefix+"count", strconv.Itoa(count+1)))
}

func TestMutexExcludes(t *testing.T) {
	f := begin(t)
	together(6, func(i int) {
		session := f.session(i)
		mutex := concurrency.NewMutex(session, f.prefix+"lock")
		for n := 0; n < 10; n++ {
			harness.Must(mutex.Lock(f.ctx))
			f.increment(session.Client())
			harness.Must(mutex.Unlock(f.ctx))
		}
	})
	f.equal(f.list(""), []string{"count=60"})
}

func TestElectionPassesOnInOrderOfArrival(t *testing.T) {
	f := begin(t)
	name := f.prefix + "election"
	var sessions []*concurrency.Session
	won := make(chan *concurrency.Election)
	for i := 0; i < 3; i++ {
		sessions = append(sessions, f.session(i))
		election, value := concurrency.NewElection(sessions[i], name), fmt.Sprint(i)
		go func() { harness.Must(election.Campaign(f.ctx, value)); won <- election }()
		f.awaitKeys("election", i+1)
	}
	observed := concurrency.NewElection(f.session(1), name).Observe(f.ctx)
	next := func() string { return string((<-observed).Kvs[0].Value) }
	first := <-won
	f.equal(next(), "0")
	harness.Must(first.Proclaim(f.ctx, "again"))
	f.equal(next(), "again")
	harness.Must(first.Resign(f.ctx))
	second := <-won
	f.equal(next(), "1")
	harness.Must(sessions[1].Close())
	<-won
	f.equal(next(), "2")
	f.equal(second.Proclaim(f.ctx, "late"), concurrency.ErrElectionNotLeader)
}

func TestSTMKeepsTheSum(t *testing.T) {
	f := begin(t)
	account := func(n int) string { return fmt.Sprint(f.prefix, n%4) }
	balance := func(s concurrency.STM, n int) int { v, _ := strconv.Atoi(s.Get(account(n))); return v }
	levels := []concurrency.Isolation{concurrency.SerializableSnapshot, concurrency.Serializable,
		concurrency.RepeatableReads}
	together(6, func(i int) {
		c := f.at(i)
		for n := i; n < i+10; n++ {
			must(concurrency.NewSTM(c, func(s concurrency.STM) error {
				s.Put(account(n), strconv.Itoa(balance(s, n)-i))
				s.Put(account(n+1), strconv.Itoa(balance(s, n+1)+i))
				return nil
			}, concurrency.WithIsolation(levels[i%3]), concurrency.WithAbortContext(f.ctx)))
		}
	})
	// Client i has moved i from account i to account i + 10.
	f.equal(f.list(""), []string{"0=-2", "1=-3", "2=2", "3=3"})
}

func TestQueueGivesEachItemOnce(t *testing.T) {
	f := begin(t)
	taken := make([]int, 30)
	together(6, func(i int) {
		queue := recipe.NewQueue(f.at(i), f.prefix+"queue")
		for n := i / 2 * 10; n < i/2*10+10; n++ {
			if i%2 == 0 {
				harness.Must(queue.Enqueue(strconv.Itoa(n)))
			} else {
				taken[n] = must(strconv.Atoi(must(queue.Dequeue())))
			}
		}
	})
	sort.Ints(taken)
	for i, item := range taken {
		f.equal(item, i)
	}
}

func TestPriorityQueueOrders(t *testing.T) {
	f := begin(t)
	queue := recipe.NewPriorityQueue(f.c, f.prefix+"queue")
	for i, priority := range []uint16{2, 0, 1, 0, 2} {
		harness.Must(queue.Enqueue(strconv.Itoa(i), priority))
	}
	for _, want := range []string{"1", "3", "2", "0", "4"} {
		f.equal(must(queue.Dequeue()), want)
	}
}

func TestBarrierHolds(t *testing.T) {
	f := begin(t)
	var released atomic.Bool
	barrier := recipe.NewBarrier(f.c, f.prefix+"barrier")
	harness.Must(barrier.Hold())
	f.equal(barrier.Hold(), recipe.ErrKeyExists)
	together(4, func(i int) {
		if i == 3 {
			released.Store(true)
			harness.Must(barrier.Release())
			return
		}
		harness.Must(recipe.NewBarrier(f.at(i), f.prefix+"barrier").Wait())
		f.equal(released.Load(), true)
	})
}

func TestDoubleBarrierGathers(t *testing.T) {
	f := begin(t)
	var arrived, leaving atomic.Int32
	barriers := make([]*recipe.DoubleBarrier, 4)
	together(4, func(i int) {
		barriers[i] = recipe.NewDoubleBarrier(f.session(i), f.prefix+"barrier", 4)
		f.awaitKeys("barrier/waiters", i)
		arrived.Add(1)
		harness.Must(barriers[i].Enter())
		f.equal(arrived.Load(), int32(4))
	})
	together(4, func(i int) {
		leaving.Add(1)
		harness.Must(barriers[i].Leave())
		f.equal(leaving.Load(), int32(4))
	})
}

func TestRWMutexExcludesWriters(t *testing.T) {
	f := begin(t)
	together(6, func(i int) {
		session := f.session(i)
		mutex := recipe.NewRWMutex(session, f.prefix+"lock")
		for n := 0; n < 5; n++ {
			if i%2 == 0 {
				harness.Must(mutex.Lock())
				f.increment(session.Client())
				harness.Must(mutex.Unlock())
			} else {
				harness.Must(mutex.RLock())
				f.equal(f.list("count"), f.list("count"))
				harness.Must(mutex.RUnlock())
			}
		}
	})
	f.equal(f.list(""), []string{"count=15"})
}
