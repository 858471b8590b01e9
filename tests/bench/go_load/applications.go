package main

import (
	"context"
	"fmt"
	"log"
	"math/rand"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"kvd"
	"kvd/collection"
	"kvd/recipes"
)

type person struct {
	Email string `json:"email"`
	City  string `json:"city"`
	Note  string `json:"note"`
}

func personNumber(n int64) person {
	return person{fmt.Sprint(n, "@example.com"), fmt.Sprint("city", n%100), strings.Repeat("x", 200)}
}

func account(n int) string { return fmt.Sprintf("accounts/%08d", n) }

// An application has the workloads of applications.py. Each one checks its results.
type application struct {
	ctx     context.Context
	db      *kvd.Client
	queue   *recipes.Queue
	records *collection.Collection[person]
	fence   atomic.Int64 // the number of the last holder of the lock
	holders atomic.Int64
	done    sync.Map // the IDs of the completed items
}

var applicationWorkloads = map[string]func(*application, *rand.Rand){
	"prepare": nil, "lock": (*application).lock, "queue": (*application).pushTakeDone,
	"insert": (*application).insert, "find": (*application).find, "transfer": (*application).transfer,
}

func (a *application) lock(*rand.Rand) {
	lock := must(recipes.Acquire(a.ctx, a.db, "lock", recipes.Options{}))
	if a.holders.Add(1) != 1 || a.fence.Swap(lock.Number()) >= lock.Number() {
		log.Fatalf("holder %d of the lock is not the only one, or not the newest", lock.Number())
	}
	a.holders.Add(-1)
	must(0, lock.Release())
}

func (a *application) pushTakeDone(*rand.Rand) {
	must(a.queue.Push(a.ctx, make([]byte, valueBytes), 0))
	work := must(a.queue.Take(a.ctx, recipes.Options{}))
	must(0, work.Done(a.ctx))
	if _, twice := a.done.LoadOrStore(work.ID, true); twice {
		log.Fatalf("item %s was completed twice", work.ID)
	}
}

func (a *application) putPerson(n int64) {
	must(0, a.records.Put(a.ctx, fmt.Sprint(n), personNumber(n)))
}

func (a *application) insert(random *rand.Rand) {
	a.putPerson(int64(*keyCount) + random.Int63n(1e18))
}

func (a *application) find(random *rand.Rand) {
	wanted := personNumber(random.Int63n(int64(*keyCount)))
	page := must(a.records.Find(a.ctx, collection.Query{Index: "email", Values: []any{wanted.Email}}))
	if len(page.Records) != 1 || page.Records[0].Value != wanted {
		log.Fatalf("the query for %s has returned %v", wanted.Email, page.Records)
	}
}

func (a *application) transfer(random *rand.Rand) {
	from := random.Intn(*keyCount)
	keys := []string{account(from), account((from + 1 + random.Intn(*keyCount-1)) % *keyCount)}
	must(0, a.db.Transact(a.ctx, func(txn *kvd.Txn) error {
		balances, err := txn.GetMany(keys)
		for i, balance := range balances {
			txn.Put(keys[i], []byte(strconv.Itoa(must(strconv.Atoi(string(balance)))+2*i-1)))
		}
		return err
	}))
}

// runApplication returns the number of operations, and the time that they have taken.
func runApplication(ctx context.Context) (int64, time.Duration) {
	db := must(kvd.Connect(kvd.Config{Addresses: strings.Split(*addresses, ","), Timeout: time.Minute}))
	defer db.Close()
	a := &application{ctx: ctx, db: db, queue: must(recipes.NewQueue(db, *queueName, recipes.QueueOptions{})),
		records: must(collection.Open[person](db, "people"))}
	var count atomic.Int64
	began := time.Now()
	operation := applicationWorkloads[*workload]
	more := func() bool { return time.Since(began).Seconds() < *seconds }
	if operation == nil {
		must(0, a.records.CreateIndex(ctx, collection.Index{Name: "email", Unique: true}))
		must(0, a.records.CreateIndex(ctx, collection.Index{Name: "city"}))
		var next atomic.Int64
		more = func() bool { return next.Load() < int64(*keyCount) }
		operation = func(*application, *rand.Rand) {
			if n := next.Add(1) - 1; n < int64(*keyCount) {
				a.putPerson(n)
				must(db.Put(ctx, account(int(n)), []byte("0")))
			}
		}
	}
	var done sync.WaitGroup
	for i := 0; i < *goroutines; i++ {
		done.Add(1)
		go func(random *rand.Rand) {
			defer done.Done()
			for ; more(); count.Add(1) {
				operation(a, random)
			}
		}(rand.New(rand.NewSource(began.UnixNano() + int64(i))))
	}
	done.Wait()
	return count.Load(), time.Since(began)
}
