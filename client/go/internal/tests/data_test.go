package tests

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"math/big"
	"math/rand"
	"strings"
	"testing"
	"time"

	"kvd"
	"kvd/internal/bulkrows"
	pb "kvd/kvdpb"
	"kvd/tuple"
)

func TestTuplesKeepTheirOrderAndValues(t *testing.T) {
	huge, previous := new(big.Int).Lsh(big.NewInt(1), 99), ""
	for _, element := range []any{nil, []byte{}, []byte{0, 255}, "", "\x00", "é", tuple.Tuple{}, tuple.Tuple{nil, tuple.Tuple{""}},
		new(big.Int).Neg(huge), int64(math.MinInt64), int64(-256), int64(-255), int64(0), uint64(math.MaxUint64), huge,
		float32(-1), float32(1), math.Inf(-1), -0.5, 0.0, 2.5, false, true, tuple.UUID{1}, tuple.Versionstamp{2}} {
		packed := must(tuple.Pack(element, nil))
		equal(t, must(tuple.Unpack(packed)), tuple.Tuple{element, nil})
		equal(t, previous < packed, true)
		for size := 1; size < len(packed); size++ {
			if part, err := tuple.Unpack(packed[:size]); err == nil {
				equal(t, must(tuple.Pack(part...)), packed[:size])
			}
		}
		previous = packed
	}
	fails(t, errorOf(tuple.Pack(time.Now())), kvd.ErrInvalidArgument, "time.Time")
	fails(t, errorOf(tuple.Unpack(strings.Repeat("\x05", 1e6))), kvd.ErrInvalidArgument, "100 levels")
}

func TestSpilledRowsAreMerged(t *testing.T) {
	sorter, want := bulkrows.Sorter{MemoryBytes: 5000, LastWins: true}, map[string]bulkrows.Row{}
	defer sorter.Close()
	for i := 0; i < 1000; i++ {
		row := bulkrows.Row{Key: fmt.Sprint("\xff", rand.Intn(300)), Value: fmt.Sprint(i), Delete: i%3 == 0}
		want[row.Key] = row
		check(sorter.Add(row))
	}
	merged, last := map[string]bulkrows.Row{}, ""
	check(sorter.Each(func(row bulkrows.Row) error {
		equal(t, last < row.Key, true)
		merged[row.Key], last = row, row.Key
		return nil
	}))
	equal(t, merged, want)
	sorter.LastWins = false
	fails(t, sorter.Each(func(bulkrows.Row) error { return nil }), kvd.ErrInvalidArgument, "twice")
}

func TestBulkChanges(t *testing.T) {
	db, keys := connect(t), kvd.Prefix("b/")
	options := kvd.BulkOptions{Ranges: []kvd.Range{keys}, Exclusive: true}
	must(db.Put(ctx, "b/old", make([]byte, 5000)))
	fails(t, errorOf(db.Bulk(ctx, options, func(w *kvd.BulkWriter) error { w.Delete("b/old"); return io.EOF })), io.EOF, "")
	fails(t, errorOf(db.Bulk(ctx, options, func(w *kvd.BulkWriter) error { w.Put("c", nil); return nil })), kvd.ErrInvalidArgument, "outside")
	result := must(db.Bulk(ctx, options, func(w *kvd.BulkWriter) error {
		old := must(db.Get(ctx, "b/old", kvd.At(w.Opened())))
		for _, i := range rand.Perm(300) {
			check(w.Put(fmt.Sprint("b/", i), old, kvd.WithTTL(time.Hour)))
		}
		return w.Delete("b/old")
	}))
	equal(t, must(db.Count(ctx, keys)), 300)
	entry := must(db.GetEntry(ctx, "b/299"))
	equal(t, []any{entry.Version, len(entry.Value)}, []any{result.Timestamp, 5000})
	equal(t, time.Until(kvd.TimeOf(entry.ExpiresAt)).Round(time.Hour), time.Hour)
	must(db.Clear(ctx, keys))
	equal(t, must(db.Count(ctx, keys)), 0)
}

func TestJobs(t *testing.T) {
	db := connect(t)
	must(db.Put(ctx, "in/1", []byte("b a b")))
	spec := kvd.JobSpec{Template: "word-count", Inputs: []kvd.Range{kvd.Prefix("in/")}, Output: "out/"}
	equal(t, must(db.DryRunJob(ctx, spec)).OutputRows, 2)
	job := must(db.SubmitJob(ctx, spec))
	equal(t, keysOf(must(job.Rows(ctx).All())), []string{"a", "b"})
	must(job.Logs(ctx))
	equal(t, len(must(db.JobFunctions(ctx)).Recipes) > 0, true)

	spec.Template, spec.Map = "", kvd.Lua("function map(k, v) while true do end end")
	running, cancel := context.WithCancel(ctx)
	result := make(chan error)
	go func() { result <- errorOf(db.RunJob(running, spec)) }()
	until(t, "the second job", func() bool {
		open := must(db.Jobs(ctx, kvd.JobFilter{Open: true}))
		return len(open) == 1 && open[0].State == pb.JobStatus_RUNNING && hasGoroutine("kvd.(*Job).Wait")
	})
	cancel()
	fails(t, <-result, context.Canceled, "")
	fails(t, errorOf(db.Job(job.ID+1).Wait(within(t, long))), kvd.ErrJobFailed, "cancelled")
	fails(t, errorOf(db.Job(1e6).Wait(ctx)), kvd.ErrNotFound, "")
}

func TestSQLValuesSurviveARoundTrip(t *testing.T) {
	db, at := connect(t), time.Date(2024, 2, 29, 1, 2, 3, 4000, time.UTC)
	values := []any{nil, "", "a,\"b\"\n'; --", int64(math.MinInt64), math.Inf(-1), 0.1, true, "1.50",
		-26*time.Hour - time.Microsecond, -time.Second, "1 mon", json.RawMessage(`{"a": [1]}`), at, at.Truncate(24 * time.Hour), at}
	var columns []string
	for i, name := range strings.Fields("text text text bigint float8 float8 boolean numeric interval interval interval jsonb timestamp date timestamptz") {
		columns = append(columns, fmt.Sprintf("$%d::%s", i+1, name))
	}
	row := must(must(db.SQLWith(ctx, kvd.SQLOptions{TimeZone: "Asia/Kolkata"}, "SELECT "+strings.Join(columns, ", "), values...)).All())[0]
	row[len(row)-1] = row[len(row)-1].(time.Time).UTC()
	equal(t, row, values)

	created := must(db.SQLWith(ctx, kvd.SQLOptions{Replace: true}, "CREATE TABLE one AS SELECT 1 AS n"))
	equal(t, []any{created.RowCount, created.Next(), created.Err()}, []any{uint64(1), false, nil})
	equal(t, must(db.SQL(ctx, "EXPLAIN SELECT n FROM one")).Next(), true)
	fails(t, errorOf(db.SQL(ctx, "SELECT $1", struct{}{})), kvd.ErrInvalidArgument, "$1")
}

func TestReadersOfAStaleViewAreWarned(t *testing.T) {
	db := connect(t)
	must(db.Put(ctx, "viewed/a", []byte("1")))
	view := must(db.SQL(ctx, "CREATE MATERIALIZED VIEW stale AS SELECT sum(value::int) FROM kv('viewed/')"))
	defer func() { check(view.Job.Cancel(ctx, "")) }()
	equal(t, len(must(db.Views(ctx, "viewed/"))), 0)
	must(db.Put(ctx, "viewed/b", []byte("two")))
	until(t, "the view's warning", func() bool { return must(db.Views(ctx, "stale/"))[0].Warning != "" })
	equal(t, len(must(db.SQL(ctx, "SELECT * FROM stale")).Warnings), 1)
}
