package tests

import (
	"encoding/json"
	"fmt"
	"math"
	"net"
	"strings"
	"testing"
	"time"

	"kvd"
	"kvd/collection"
)

type object = map[string]any

func TestAnIndexIsBuiltAndDroppedUnderWrites(t *testing.T) {
	type row struct{ N int }
	const count = 520 // more than one step of a drop
	db := connect(t)
	rows := must(collection.Open[row](db, "c"))
	together(count, func(i int) { must(db.Put(ctx, fmt.Sprint("c/r/", i), []byte(`{"N": -1}`))) })
	together(4, func(worker int) {
		if worker < 2 {
			check(rows.CreateIndex(ctx, collection.Index{Name: "N"}))
		}
		for i := 0; i < 20; i++ {
			check(rows.Put(ctx, fmt.Sprint(25*i+worker), row{i}))
		}
	})
	equal(t, must(rows.Verify(ctx)), collection.Report{Records: count})
	equal(t, len(must(rows.Find(ctx, collection.Query{Index: "N", Start: 0})).Records), 80)
	for _, bound := range []any{time.Now(), &time.Time{}} {
		fails(t, errorOf(rows.Find(ctx, collection.Query{Index: "N", End: bound})), kvd.ErrInvalidArgument, "UnixMilli")
	}
	fails(t, errorOf(rows.Find(ctx, collection.Query{Start: 0})), kvd.ErrInvalidArgument, "need an Index")
	equal(t, must(rows.Indexes(ctx)), []collection.Index{{Name: "N", Fields: []string{"N"}, State: collection.Ready}})
	equal(t, must(rows.DropIndex(ctx, "N")), true)
	equal(t, must(db.Count(ctx, kvd.Prefix("c/i/"))), 0)
}

func TestRecordsThatOtherClientsCannotParseAreRefused(t *testing.T) {
	records := must(collection.Open[json.RawMessage](connect(t), "c"))
	nested := func(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }
	put := func(member string) error { return records.Put(ctx, "id", []byte(`{"m":`+member+`}`)) }
	for _, member := range []string{`"\ud800"`, `"\ud83d\ude00\uDE00"`, "\"\xff\"", "1e999", nested(100)} {
		fails(t, put(member), kvd.ErrInvalidArgument, `"id"`)
	}
	for _, member := range []string{`"\\ud800"`, `"\uD83D\ude00"`, `"\ufffd"`, "1e-999", nested(99)} {
		equal(t, put(member), nil)
	}
}

func TestAnIndexNeedsAMemberThatSortsLikeItsValue(t *testing.T) {
	type left struct{ Promoted, Twice int }
	type right struct{ Twice int }
	type row struct {
		left
		*right
		Tagged  string `json:"tagged"`
		Omitted int    `json:"-"`
		Quoted  int    `json:",string"`
		Nested  *struct{ At *time.Time }
		Wrapped struct{ time.Time }
		Counts  map[string]int
		Any     any
		Raw     json.RawMessage
		IP      net.IP
		Bytes   []byte
		List    []int
	}
	rows := must(collection.Open[row](connect(t), "c"))
	create := func(path string) error { return rows.CreateIndex(ctx, collection.Index{Name: path}) }
	for path, cause := range map[string]string{"Tagged": "no member", "Omitted": "no member", "Twice": "no member",
		"tagged.x": "not an object", "Quoted": "JSON string", "Nested": "has the type", "List": "has the type",
		"Nested.At": "UnixMilli", "Wrapped": "UnixMilli", "Bytes": "Base64"} {
		fails(t, create(path), kvd.ErrInvalidArgument, cause)
	}
	for _, path := range []string{"tagged", "Promoted", "Counts.x", "Any.x.y", "Raw.x", "IP"} {
		equal(t, create(path), nil)
	}
}

func TestValuesKeepTheirMeaningOrAreRefused(t *testing.T) {
	type row struct {
		N int64
		F float64
		S string
	}
	db := connect(t)
	rows, raw := must(collection.Open[row](db, "c")), must(collection.Open[json.RawMessage](db, "c"))
	check(rows.CreateIndex(ctx, collection.Index{Name: "F"}))
	for _, value := range []row{{S: "caf\xe9"}, {F: math.NaN()}, {N: 1152921504606847000, F: 1 << 60}} {
		fails(t, rows.Put(ctx, "id", value), kvd.ErrInvalidArgument, `"id"`)
	}
	fails(t, errorOf(rows.Find(ctx, collection.Query{Index: "F", End: "a\xff"})), kvd.ErrInvalidArgument, "UTF-8")

	exact := row{N: 1<<60 + 1, F: 1 << 60, S: "\ufffd \\ufffd \"1152921504606847000"}
	check(rows.Put(ctx, "a", exact))
	for _, value := range []any{int64(1 << 60), float64(1 << 60)} {
		equal(t, must(rows.Find(ctx, collection.Query{Index: "F", Values: []any{value}})).Records[0].Value, exact)
	}
	for id, text := range map[string]string{"b": `{"N": 31.5}`, "c": `{"N": 31.0, "S": "1.0"}`,
		"d": `{"F": 9007199254740993}`, "e": `{"N": -3e1, "F": 1152921504606847000}`} {
		check(raw.Put(ctx, id, []byte(text)))
	}
	fails(t, errorOf(rows.Get(ctx, "d")), kvd.ErrFailedPrecondition, "9007199254740993")
	page, err := rows.Find(ctx, collection.Query{Limit: 5})
	fails(t, err, kvd.ErrFailedPrecondition, "c/r/b")
	equal(t, page.Records, []collection.Record[row]{{ID: "a", Value: exact},
		{ID: "c", Value: row{N: 31, S: "1.0"}}, {ID: "e", Value: row{N: -30, F: 1 << 60}}})
	equal(t, page.NextToken != "", true)
}

func TestADeclaredIndexIsNotLostOrReplaced(t *testing.T) {
	db := connect(t)
	rows, other := must(collection.Open[object](db, "c")), must(collection.Open[object](db, "c/"))
	check(rows.CreateIndex(ctx, collection.Index{Name: "n", Unique: true}))
	for _, empty := range []func(){func() { must(db.DeleteRange(ctx, kvd.Prefix("c/"))) },
		func() { equal(t, must(other.Clear(ctx)), 1) }} {
		empty()
		check(rows.Put(ctx, "a", object{"n": 1}))
		fails(t, rows.Put(ctx, "b", object{"n": 1}), collection.ErrUniqueViolation, `"a"`)
	}
	must(other.DropIndex(ctx, "n"))
	check(other.CreateIndex(ctx, collection.Index{Name: "n", Fields: []string{"m"}}))
	fails(t, errorOf(rows.Find(ctx, collection.Query{Index: "n"})), kvd.ErrFailedPrecondition, "declared")
}

func TestATransactionReadsItsOwnRecords(t *testing.T) {
	db := connect(t)
	rows := must(collection.Open[object](db, "c"))
	check(rows.CreateIndex(ctx, collection.Index{Name: "n", Unique: true}))
	check(rows.Put(ctx, "a", object{"n": "x", "kept": true, "removed": true}))
	check(db.Transact(ctx, func(txn *kvd.Txn) error {
		equal(t, must(rows.PatchIn(txn, "a", object{"n": "y", "removed": nil})), true)
		fails(t, rows.PutIn(txn, "refused", object{"n": "y"}), collection.ErrUniqueViolation, "")
		check(rows.PutIn(txn, "b", object{"n": "x"}))
		equal(t, must(rows.FindIn(txn, collection.Query{Index: "n", Reverse: true})).Records, []collection.Record[object]{
			{ID: "a", Value: object{"n": "y", "kept": true}}, {ID: "b", Value: object{"n": "x"}}})
		return nil
	}))
	equal(t, must(rows.Patch(ctx, "refused", object{"n": "z"})), false)
	equal(t, must(rows.Verify(ctx)), collection.Report{Records: 2})
}

func TestAPatchKeepsTheTTLOfItsRecord(t *testing.T) {
	db := connect(t)
	rows := must(collection.Open[object](db, "c"))
	expires := func(id string) bool { return must(db.GetEntry(ctx, "c/r/"+id)).ExpiresAt != 0 }
	check(rows.WithTTL(time.Hour).Put(ctx, "a", object{}))
	check(db.Transact(ctx, func(txn *kvd.Txn) error {
		check(rows.WithTTL(time.Hour).PutIn(txn, "b", object{}))
		for n, id := range []string{"a", "a", "b"} {
			must(rows.PatchIn(txn, id, object{"n": n}))
		}
		return nil
	}))
	equal(t, expires("a") && expires("b"), true)
	check(rows.Put(ctx, "a", object{}))
	equal(t, expires("a"), false)
}

func TestALargePageIsFull(t *testing.T) {
	const count = 20 // 5 MB, which exceeds one response
	db := connect(t)
	rows := must(collection.Open[struct{ Text string }](db, "c"))
	together(count, func(i int) {
		check(rows.Put(ctx, fmt.Sprint(i), struct{ Text string }{strings.Repeat("x", 250_000)}))
	})
	page := must(rows.Find(ctx, collection.Query{Limit: count - 1}))
	equal(t, len(page.Records), count-1)
	equal(t, len(must(rows.Find(ctx, collection.Query{PageToken: page.NextToken})).Records), 1)
}
