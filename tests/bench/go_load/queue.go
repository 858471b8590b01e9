package main

import (
	"context"
	"flag"
	"log"
	"strings"
	"sync"
	"time"

	"kvd"
	"kvd/recipes"
)

var (
	queueName = flag.String("queue", "q", "the name of the queue")
	itemCount = flag.Int("items", 1000, "to push or to take")
	pushRate  = flag.Float64("rate", 0, "pushes per second; 0: no limit")
)

// runQueue pushes or takes the items, and returns their rate.
func runQueue(ctx context.Context) float64 {
	db := must(kvd.Connect(kvd.Config{Addresses: strings.Split(*addresses, ","), Timeout: time.Minute}))
	defer db.Close()
	queue := must(recipes.NewQueue(db, *queueName, recipes.QueueOptions{}))
	began := time.Now()
	if *workload == "push" {
		push(ctx, queue)
	} else {
		take(ctx, queue)
	}
	return float64(*itemCount) / time.Since(began).Seconds()
}

func push(ctx context.Context, queue *recipes.Queue) {
	var done sync.WaitGroup
	began, slots := time.Now(), make(chan struct{}, *goroutines)
	for i := 0; i < *itemCount; i++ {
		if *pushRate > 0 {
			time.Sleep(time.Until(began.Add(time.Duration(float64(i) / *pushRate * 1e9))))
		}
		slots <- struct{}{}
		done.Add(1)
		go func() {
			defer done.Done()
			must(queue.Push(ctx, make([]byte, valueBytes), 0))
			<-slots
		}()
	}
	done.Wait()
}

func take(ctx context.Context, queue *recipes.Queue) {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	completed := make(chan string, *itemCount)
	for i := 0; i < *goroutines; i++ {
		go func() {
			for {
				work, err := queue.Take(waiting, recipes.Options{})
				if waiting.Err() != nil {
					return
				}
				must(0, must(work, err).Done(ctx))
				completed <- work.ID
			}
		}()
	}
	for seen := map[string]bool{}; len(seen) < *itemCount; {
		id := <-completed
		if seen[id] {
			log.Fatalf("item %s was completed twice", id)
		}
		seen[id] = true
	}
}
