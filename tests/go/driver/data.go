package main

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"strconv"

	"kvd"
	"kvd/collection"
	"kvd/tuple"
)

type page = collection.Page[json.RawMessage]

func (v value) records() *collection.Collection[json.RawMessage] {
	return must(collection.Open[json.RawMessage](db, v.key()))
}

func ids(found page) []string {
	return each(found.Records, func(record collection.Record[json.RawMessage]) string { return record.ID })
}

// findAll returns the IDs of each page.
func findAll(a value, find func(collection.Query) (page, error)) (pages list) {
	query := collection.Query{Index: a.at(1).text(), Values: a.at(2).json.(list), Start: a.option("start").json,
		End: a.option("end").json, Limit: a.option("limit").number(), Reverse: a.option("reverse").flag()}
	for pages == nil || query.PageToken != "" {
		found := must(find(query))
		pages, query.PageToken = append(pages, ids(found)), found.NextToken
	}
	return pages
}

func recordStep(txn *kvd.Txn, name string, a value) any {
	switch records, id := a.records(), a.at(1).text(); name {
	case "record_put":
		return check(records.PutIn(txn, id, a.at(2).bytes()))
	case "record_get":
		return must(records.GetIn(txn, id))
	case "record_delete":
		return must(records.DeleteIn(txn, id))
	case "find":
		return findAll(a, func(q collection.Query) (page, error) { return records.FindIn(txn, q) })
	}
	panic("unknown step " + name)
}

var letters = []kvd.Range{{Start: "a", End: "z"}}

var dataSteps = map[string]step{
	"pack":          func(a value) any { return fmt.Sprintf("%x", must(tuple.Pack(each(a.at(0).json.(list), toElement)...))) },
	"unpack":        func(a value) any { return fromElement(must(tuple.Unpack(string(must(hex.DecodeString(a.key())))))) },
	"record_put":    func(a value) any { return check(a.records().Put(ctx, a.at(1).text(), a.at(2).bytes())) },
	"record_get":    func(a value) any { return must(a.records().Get(ctx, a.at(1).text())) },
	"record_delete": func(a value) any { return must(a.records().Delete(ctx, a.at(1).text())) },
	"records":       func(a value) any { return ids(must(a.records().Find(ctx, collection.Query{}))) },
	"drop_index":    func(a value) any { return must(a.records().DropIndex(ctx, a.at(1).text())) },
	"create_index": func(a value) any {
		return check(a.records().CreateIndex(ctx, collection.Index{Name: a.at(1).text(),
			Fields: each(a.at(2).items(), value.text), Unique: a.at(3).flag()}))
	},
	"find": func(a value) any {
		return findAll(a, func(q collection.Query) (page, error) { return a.records().Find(ctx, q) })
	},
	"verify": func(a value) any {
		verify := a.records().Verify
		if a.at(1).flag() {
			verify = a.records().Repair
		}
		report := must(verify(ctx))
		return list{report.Records, report.Missing, report.Stale, report.Invalid}
	},
	"bulk": func(a value) any {
		return must(db.Bulk(ctx, kvd.BulkOptions{Ranges: letters, Replace: a.at(1).flag()}, func(w *kvd.BulkWriter) error {
			for _, row := range a.at(0).items() {
				check(w.Put(row.key(), row.at(1).bytes()))
			}
			return nil
		})).Rows
	},
	"job": func(a value) any {
		code, rows := kvd.Python(a.key()), map[string]string{}
		job := must(db.RunJob(ctx, kvd.JobSpec{Inputs: letters, Map: code, Reduce: code}))
		for _, row := range must(job.Rows(ctx).All()) {
			rows[row.Key] = string(row.Value)
		}
		return rows
	},
}

// Tuple elements that JSON lacks are {TAG: TEXT}. Floating-point numbers are their bits.
func toElement(element any) any {
	if nested, ok := element.(list); ok {
		return tuple.Tuple(each(nested, toElement))
	}
	tagged, _ := element.(map[string]any)
	for tag, content := range tagged {
		switch text := content.(string); tag {
		case "int":
			element, _ = new(big.Int).SetString(text, 10)
		case "bytes":
			element = must(hex.DecodeString(text))
		case "uuid":
			element = *(*tuple.UUID)(must(hex.DecodeString(text)))
		case "double":
			element = math.Float64frombits(must(strconv.ParseUint(text, 16, 64)))
		case "float":
			element = math.Float32frombits(uint32(must(strconv.ParseUint(text, 16, 32))))
		}
	}
	return element
}

func fromElement(element any) any {
	tagged := func(tag, format string, content any) any { return map[string]any{tag: fmt.Sprintf(format, content)} }
	switch v := element.(type) {
	case tuple.Tuple:
		return each(v, fromElement)
	case int64, uint64, *big.Int:
		return tagged("int", "%d", v)
	case []byte:
		return tagged("bytes", "%x", v)
	case tuple.UUID:
		return tagged("uuid", "%x", v)
	case float64:
		return tagged("double", "%016x", math.Float64bits(v))
	case float32:
		return tagged("float", "%08x", math.Float32bits(v))
	}
	return element
}
