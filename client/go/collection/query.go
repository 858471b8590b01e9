package collection

import (
	"context"
	"fmt"
	"reflect"

	"kvd"
	pb "kvd/kvdpb"
)

const pageRecordsDefault, pageRecordsMax = 100, 1000

// A Query selects records, in the order of an index's fields and then of the IDs.
type Query struct {
	Index      string // without it, the query lists all records by ID
	Values     []any  // of the first fields of the index
	Start, End any    // bounds of the next field; End is exclusive, and nil is the limit of the other bound's type
	Reverse    bool
	Limit      int    // up to 1,000; the default is 100
	PageToken  string // the NextToken of the previous page
}

// A Record is a result of a query.
type Record[T any] struct {
	ID    string
	Value T
}

// A Page has records at one timestamp.
type Page[T any] struct {
	Records     []Record[T]
	NextToken   string // empty at the end; the page that it leads to may be empty
	NeedsRepair bool   // a write has bypassed the indexes, so the page may lack records
}

// Find returns one page of a query. If a record does not fit T, the error is
// kvd.ErrFailedPrecondition, and the page has the other records and its token.
func (c *Collection[T]) Find(ctx context.Context, q Query) (Page[T], error) {
	return c.find(q, func(request *pb.FindRecordsRequest) (*pb.FindRecordsResponse, error) {
		return execute[*pb.FindRecordsResponse](ctx, c.untyped, request)
	})
}

// FindIn is Find in a transaction.
func (c *Collection[T]) FindIn(txn *kvd.Txn, q Query) (Page[T], error) {
	return c.find(q, func(request *pb.FindRecordsRequest) (response *pb.FindRecordsResponse, err error) {
		err = followPlan(txn, func(plan *pb.TransactionPlan) (_ *pb.TransactionPlan, err error) {
			request.Plan, request.Timestamp = plan, 0 // the transaction has its own snapshot
			response, err = execute[*pb.FindRecordsResponse](txn.Context(), c.untyped, request)
			return response.GetPlan(), err
		})
		return response, err
	})
}

func (c *Collection[T]) find(q Query, send func(*pb.FindRecordsRequest) (*pb.FindRecordsResponse, error)) (Page[T], error) {
	request, err := c.findRequest(q)
	if err != nil {
		return Page[T]{}, err
	}
	var page Page[T]
	var unfit error
	for {
		response, err := send(request)
		if err != nil {
			return Page[T]{}, err
		}
		for _, record := range response.Records {
			id := string(record.Id)
			if value, err := c.decode(id, record.Json); err == nil {
				page.Records = append(page.Records, Record[T]{id, *value})
			} else if unfit == nil {
				unfit = err
			}
		}
		page.NextToken, page.NeedsRepair = response.NextPageToken, page.NeedsRepair || response.NeedsRepair
		if !response.Truncated || len(response.Records) >= int(request.Limit) {
			c.noteRepair(page.NeedsRepair)
			return page, unfit
		}
		request.Limit -= uint32(len(response.Records))
		request.PageToken, request.Timestamp = response.NextPageToken, response.Timestamp
	}
}

func (u *untyped) findRequest(q Query) (_ *pb.FindRecordsRequest, err error) {
	if q.Limit == 0 {
		q.Limit = pageRecordsDefault
	}
	if err := checkCount("Limit", q.Limit, pageRecordsMax); err != nil {
		return nil, err
	} else if q.Index == "" && (len(q.Values) > 0 || q.Start != nil || q.End != nil) {
		return nil, invalid("Values, Start and End need an Index")
	}
	request := &pb.FindRecordsRequest{Name: u.nameBytes, Index: q.Index, Fields: u.declaredFields(q.Index),
		Values: make([]string, len(q.Values)), Limit: uint32(q.Limit), Reverse: q.Reverse, PageToken: q.PageToken}
	for i, value := range q.Values {
		if request.Values[i], err = encodeArgument(value); err != nil {
			return nil, err
		}
	}
	if request.From, err = encodeBound(q.Start); err == nil {
		request.To, err = encodeBound(q.End)
	}
	return request, err
}

// encodeArgument encodes a value of a query as if it were a member of a record.
func encodeArgument(argument any) (string, error) {
	if argument == nil {
		return "null", nil
	}
	text, err := encode(argument)
	if err == nil {
		err = checkScalar(reflect.TypeOf(argument))
	}
	if err != nil {
		return "", invalid("a query cannot have the value %.80q: %v", fmt.Sprint(argument), err)
	}
	return text, nil
}

// encodeBound returns "" for a missing bound, which may also be a nil pointer.
func encodeBound(bound any) (string, error) {
	text, err := encodeArgument(bound)
	if text == "null" {
		return "", nil
	}
	return text, err
}
