// Puts and gets with kvd's or etcd's Go client, for go.py. Both have their default settings and one
// client object. Also pushes and takes the items of a queue, and runs the workloads of
// applications.py. Prints one JSON object.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"

	"kvd"
)

var (
	addresses  = flag.String("connect", "", "HOST:PORT, comma-separated")
	target     = flag.String("target", "kvd", "kvd or etcd")
	workload   = flag.String("workload", "put", "load (each key once), put, get, push, take, or one of applications.go")
	seconds    = flag.Float64("seconds", 3, "of the workloads without a fixed size")
	goroutines = flag.Int("goroutines", 256, "each has one call in flight")
	keyCount   = flag.Int("keys", 10000, "drawn uniformly")
	profile    = flag.String("profile", "", "a file for a CPU profile")
)

const valueBytes = 256

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

func connect(ctx context.Context) (put func(string, []byte), get func(string) []byte) {
	endpoints := strings.Split(*addresses, ",")
	if *target == "etcd" {
		db := must(clientv3.New(clientv3.Config{Endpoints: endpoints}))
		must(db.Get(ctx, "connect"))
		return func(key string, value []byte) { must(db.Put(ctx, key, string(value))) },
			func(key string) []byte { return must(db.Get(ctx, key)).Kvs[0].Value }
	}
	db := must(kvd.Connect(kvd.Config{Addresses: endpoints}))
	must(db.Get(ctx, "connect"))
	return func(key string, value []byte) { must(db.Put(ctx, key, value)) },
		func(key string) []byte { return must(db.Get(ctx, key)) }
}

func main() {
	flag.Parse()
	if *profile != "" {
		must(0, pprof.StartCPUProfile(must(os.Create(*profile))))
		defer pprof.StopCPUProfile()
	}
	if _, ok := applicationWorkloads[*workload]; ok {
		count, took := runApplication(context.Background())
		must(0, json.NewEncoder(os.Stdout).Encode(map[string]float64{
			"ops": float64(count), "ops_per_second": float64(count) / took.Seconds()}))
		return
	}
	run := runCalls
	if *workload == "push" || *workload == "take" {
		run = runQueue
	}
	must(0, json.NewEncoder(os.Stdout).Encode(map[string]float64{"ops_per_second": run(context.Background())}))
}

// runCalls returns the rate of the puts or gets.
func runCalls(ctx context.Context) float64 {
	put, get := connect(ctx)
	keys := make([]string, *keyCount)
	for i := range keys {
		keys[i] = fmt.Sprintf("bench/%012d", i)
	}
	var calls atomic.Int64
	var stop atomic.Bool
	var done sync.WaitGroup
	began := time.Now()
	time.AfterFunc(time.Duration(*seconds*1e9), func() { stop.Store(true) })
	for i := 0; i < *goroutines; i++ {
		done.Add(1)
		go func(i int) {
			defer done.Done()
			random, value := rand.New(rand.NewSource(int64(i))), make([]byte, valueBytes)
			for ; *workload == "load" && i < len(keys); i += *goroutines {
				random.Read(value)
				put(keys[i], value)
			}
			for ; *workload != "load" && !stop.Load(); calls.Add(1) {
				if key := keys[random.Intn(len(keys))]; *workload == "put" {
					random.Read(value)
					put(key, value)
				} else if len(get(key)) != valueBytes {
					log.Fatalf("key %s has a wrong value", key)
				}
			}
		}(i)
	}
	done.Wait()
	return float64(calls.Load()) / time.Since(began).Seconds()
}
