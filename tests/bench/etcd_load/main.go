// Loads of Kubernetes' kind on etcd's API, for etcd_api.py. Prints one JSON object with the names
// that kvbench uses.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"../../etcd/harness"
	"google.golang.org/grpc"
)

var (
	address    = flag.String("connect", "", "HOST:PORT")
	workload   = flag.String("workload", "", "put, update, watch, fill or list")
	seconds    = flag.Float64("seconds", 5, "of put, update, watch and list")
	inFlight   = flag.Int("in-flight", 64, "requests under way")
	valueBytes = flag.Int("value-bytes", 256, "size of a value")
	keys       = flag.Int("keys", 10000, "of put, fill and list")
	watchers   = flag.Int("watchers", 1000, "of watch")
	pids       = flag.String("pids", "", "the servers' processes, comma-separated")
)

var conns []*grpc.ClientConn

// A measurement collects the latency of each operation from its start on.
type measurement struct {
	mutex                    sync.Mutex
	latencies                []time.Duration
	began                    time.Time
	clientTicks, serverTicks float64
}

// ticks returns the CPU time of processes, in units of 10 ms.
func ticks(pids string) (sum float64) {
	for _, pid := range strings.Split(pids, ",") {
		stat, err := os.ReadFile("/proc/" + pid + "/stat")
		harness.Must(err)
		for _, field := range strings.Fields(string(stat))[13:15] {
			count, _ := strconv.ParseFloat(field, 64)
			sum += count
		}
	}
	return sum
}

func (m *measurement) start() {
	m.began, m.clientTicks, m.serverTicks = time.Now(), ticks("self"), ticks(*pids)
}

func (m *measurement) running() bool { return time.Since(m.began).Seconds() < *seconds }

func (m *measurement) add(since time.Time) {
	latency := time.Since(since)
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.latencies = append(m.latencies, latency)
}

func (m *measurement) print() {
	elapsed, count := time.Since(m.began).Seconds(), float64(len(m.latencies))
	client, server := ticks("self")-m.clientTicks, ticks(*pids)-m.serverTicks
	sort.Slice(m.latencies, func(i, j int) bool { return m.latencies[i] < m.latencies[j] })
	at := func(share float64) float64 { return m.latencies[int(share*count)].Seconds() * 1e3 }
	harness.Must(json.NewEncoder(os.Stdout).Encode(map[string]interface{}{
		"seconds": elapsed, "ops_per_second": count / elapsed, "errors": 0,
		"client_cpu_us_per_op": client * 1e4 / count, "server_cpu_us_per_op": server * 1e4 / count,
		"latency": map[string]float64{"p50_ms": at(0.5), "p99_ms": at(0.99)}}))
}

// together runs so many goroutines, which share the connections, and waits for them.
func together(count int, work func(i int, conn *grpc.ClientConn)) {
	var done sync.WaitGroup
	for i := 0; i < count; i++ {
		done.Add(1)
		go func(i int) { defer done.Done(); work(i, conns[i%len(conns)]) }(i)
	}
	done.Wait()
}

func main() {
	flag.Parse()
	debug.SetGCPercent(1000)
	run := map[string]func(*measurement){"put": put, "update": update, "watch": watch,
		"fill": fill, "list": list}[*workload]
	if run == nil {
		fmt.Fprintf(os.Stderr, "-workload %q is not one of: put, update, watch, fill, list\n", *workload)
		os.Exit(2)
	}
	for i := 0; i < 4; i++ {
		conns = append(conns, harness.Dial(*address))
	}
	m := &measurement{}
	run(m)
	m.print()
}
