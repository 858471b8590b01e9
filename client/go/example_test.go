package kvd_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"testing"
	"time"

	"kvd"
	"kvd/collection"
	"kvd/kvdtest"
	"kvd/recipes"
	"kvd/tuple"
)

var (
	ctx = context.Background()
	db  *kvd.Client
)

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func TestMain(m *testing.M) {
	store, err := kvdtest.Start()
	check(err)
	db, err = kvd.Connect(store.Config())
	check(err)
	code := m.Run()
	db.Close()
	store.Close()
	os.Exit(code)
}

func ExampleClient_Put() {
	version, err := db.Put(ctx, "user/ann", []byte("Ann"), kvd.WithTTL(time.Hour))
	check(err)
	_, err = db.Put(ctx, "user/ann", []byte("Anna"), kvd.If(kvd.Absent("user/ann")))
	fmt.Println(errors.Is(err, kvd.ErrConditionFailed))
	value, err := db.Get(ctx, "user/ann", kvd.At(version))
	fmt.Println(string(value), err)
	// Output:
	// true
	// Ann <nil>
}

func ExampleClient_Scan() {
	for _, line := range []string{"started", "stopped"} {
		_, err := db.PutOrdered(ctx, "log/", []byte(line))
		check(err)
	}
	rows := db.Scan(ctx, kvd.Prefix("log/"), kvd.Reverse())
	defer rows.Close()
	for rows.Next() {
		fmt.Println(string(rows.Item().Value))
	}
	check(rows.Err())
	// Output:
	// stopped
	// started
}

func ExampleClient_Transact() {
	reserve := func(txn *kvd.Txn) error {
		if holder, err := txn.Get("seat/7"); err != nil {
			return err
		} else if holder != nil {
			return fmt.Errorf("%s has the seat", holder)
		}
		txn.Put("seat/7", []byte("ann"))
		txn.Increment("sold", 1)
		return nil
	}
	fmt.Println(db.Transact(ctx, reserve), db.Transact(ctx, reserve))
	// Output: <nil> ann has the seat
}

func ExampleClient_Watch() {
	watcher, err := db.Watch(ctx, kvd.Prefix("jobs/"), kvd.WatchOptions{})
	check(err)
	defer watcher.Close()
	_, err = db.Put(ctx, "jobs/1", []byte("new"))
	check(err)
	next, err := watcher.Next(ctx)
	check(err)
	fmt.Println(next.Changes[0].Key)
	// Output: jobs/1
}

func ExampleClient_Mirror() {
	flags, err := db.Mirror(ctx, kvd.Prefix("flags/"))
	check(err)
	defer flags.Close()
	version, err := db.Put(ctx, "flags/sale", []byte("on"))
	check(err)
	check(flags.WaitFor(ctx, version))
	value, err := flags.Get("flags/sale") // from memory
	fmt.Println(string(value), err)
	// Output: on <nil>
}

func ExampleClient_SQL() {
	prices := kvd.BulkOptions{Ranges: []kvd.Range{kvd.Prefix("prices/")}, Replace: true}
	_, err := db.Bulk(ctx, prices, func(w *kvd.BulkWriter) error {
		return w.Put("prices/nail", []byte("3"))
	})
	check(err)
	result, err := db.SQL(ctx, "SELECT key, value::bigint * $1 FROM kv('prices/')", 100)
	check(err)
	fmt.Println(result.All())
	// Output: [[prices/nail 300]] <nil>
}

func Example_lock() {
	lock, err := recipes.Acquire(ctx, db, "nightly", recipes.Options{Owner: "host-1", TTL: time.Minute})
	check(err)
	defer lock.Release()
	_, err = db.Put(lock.Context(), "report", []byte("done"), kvd.If(lock.StillHeld()))
	check(err)
	leader, err := recipes.CurrentLeader(ctx, db, "nightly")
	fmt.Println(leader.Owner, err)
	// Output: host-1 <nil>
}

func Example_queue() {
	mail, err := recipes.NewQueue(db, "mail", recipes.QueueOptions{RetryDelay: time.Minute})
	check(err)
	_, err = mail.Push(ctx, []byte("welcome"), 0)
	check(err)
	work, err := mail.Take(ctx, recipes.Options{TTL: time.Minute})
	check(err)
	defer work.Close() // retries the item unless it is done
	fmt.Println(string(work.Value), work.Attempt, work.Done(ctx))
	// Output: welcome 1 <nil>
}

func Example_collection() {
	type User struct {
		Email string `json:"email"`
	}
	users, err := collection.Open[User](db, "users")
	check(err)
	check(users.CreateIndex(ctx, collection.Index{Name: "email", Unique: true}))
	check(users.Put(ctx, "ann", User{"ann@example.com"}))
	err = users.Put(ctx, "bob", User{"ann@example.com"})
	fmt.Println(errors.Is(err, collection.ErrUniqueViolation))
	page, err := users.Find(ctx, collection.Query{Index: "email", Values: []any{"ann@example.com"}})
	fmt.Println(page.Records, err)
	// Output:
	// true
	// [{ann {ann@example.com}}] <nil>
}

func Example_tuples() {
	for _, number := range []int{10, -3, 9} {
		key, err := tuple.Pack("order", number)
		check(err)
		_, err = db.Put(ctx, key, nil)
		check(err)
	}
	orders, err := tuple.Pack("order")
	check(err)
	page, err := db.ScanPage(ctx, tuple.Range(orders), 2, "")
	check(err)
	for _, entry := range page.Entries {
		fmt.Println(tuple.Unpack(entry.Key))
	}
	// Output:
	// [order -3] <nil>
	// [order 9] <nil>
}
