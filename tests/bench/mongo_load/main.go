// Loads a MongoDB replica set with kvbench's keys and values, for mongodb.py. Prints one JSON object
// with the names that kvbench uses.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.mongodb.org/mongo-driver/bson"
	"go.mongodb.org/mongo-driver/mongo"
	"go.mongodb.org/mongo-driver/mongo/options"
	"go.mongodb.org/mongo-driver/mongo/readconcern"
	"go.mongodb.org/mongo-driver/mongo/writeconcern"
)

const (
	valueBytes = 256
	warmUp     = 2 * time.Second // the driver opens a connection for each caller
)

var (
	addresses = flag.String("connect", "", "HOST:PORT of each member, comma-separated")
	workload  = flag.String("workload", "", "initiate, load, put, get or majority-get")
	seconds   = flag.Float64("seconds", 5, "of puts and gets")
	inFlight  = flag.Int("in-flight", 64, "concurrent operations")
	batch     = flag.Int("batch", 1, "puts in one bulk write")
	keys      = flag.Int("keys", 100000, "number of keys")

	background = context.Background()
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func idOf(n int) bson.M { return bson.M{"_id": fmt.Sprintf("bench/%012d", n)} }

func initiate(hosts []string) {
	var members bson.A
	for i, host := range hosts {
		members = append(members, bson.M{"_id": i, "host": host})
	}
	client := must(mongo.Connect(background, options.Client().SetHosts(hosts[:1]).SetDirect(true)))
	command := bson.M{"replSetInitiate": bson.M{"_id": "bench", "members": members}}
	check(client.Database("admin").RunCommand(background, command).Err())
}

// put writes the keys key(0) to key(count - 1) in one request.
func put(rows *mongo.Collection, random *rand.Rand, count int, key func(int) int) {
	writes := make([]mongo.WriteModel, count)
	for i := range writes {
		value := make([]byte, valueBytes)
		random.Read(value)
		writes[i] = mongo.NewReplaceOneModel().SetFilter(idOf(key(i))).
			SetReplacement(bson.M{"v": value}).SetUpsert(true)
	}
	must(rows.BulkWrite(background, writes, options.BulkWrite().SetOrdered(false)))
}

func measure(request func(*rand.Rand)) {
	var count atomic.Int64
	var ended atomic.Bool
	var callers sync.WaitGroup
	for i := 0; i < *inFlight; i += *batch {
		callers.Add(1)
		// MongoDB skips a write that changes nothing, so each run needs new values.
		go func(random *rand.Rand) {
			defer callers.Done()
			for !ended.Load() {
				request(random)
				count.Add(int64(*batch))
			}
		}(rand.New(rand.NewSource(time.Now().UnixNano())))
	}
	time.Sleep(warmUp)
	before, began := count.Load(), time.Now()
	time.Sleep(time.Duration(*seconds * float64(time.Second)))
	rate := float64(count.Load()-before) / time.Since(began).Seconds()
	ended.Store(true)
	callers.Wait()
	check(json.NewEncoder(os.Stdout).Encode(map[string]float64{"ops_per_second": rate}))
}

func main() {
	flag.Parse()
	debug.SetGCPercent(1000)
	hosts := strings.Split(*addresses, ",")
	if *workload == "initiate" {
		initiate(hosts)
		return
	}
	reads := readconcern.Linearizable()
	if *workload == "majority-get" {
		reads = readconcern.Majority()
	}
	client := must(mongo.Connect(background, options.Client().SetHosts(hosts).
		SetMaxPoolSize(uint64(*inFlight)).SetMaxConnecting(uint64(*inFlight)).SetReadConcern(reads).
		SetWriteConcern(writeconcern.New(writeconcern.WMajority(), writeconcern.J(true)))))
	rows := client.Database("bench").Collection("rows")
	switch *workload {
	case "load":
		put(rows, rand.New(rand.NewSource(0)), *keys, func(i int) int { return i })
	case "put":
		measure(func(random *rand.Rand) {
			put(rows, random, *batch, func(int) int { return random.Intn(*keys) })
		})
	case "get", "majority-get":
		measure(func(random *rand.Rand) { check(rows.FindOne(background, idOf(random.Intn(*keys))).Err()) })
	default:
		log.Fatalf("-workload %q is not one of: initiate, load, put, get, majority-get", *workload)
	}
}
