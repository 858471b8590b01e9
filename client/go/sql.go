package kvd

import (
	"context"
	"io"
	"time"

	"kvd/internal/session"
	"kvd/internal/sqltext"
	pb "kvd/kvdpb"
)

// SQLOptions configure the job of a statement.
type SQLOptions struct {
	TimeZone string // an IANA name; the default is UTC
	At       uint64 // the timestamp of the tables; the default is the present
	Replace  bool   // lets CREATE overwrite keys
	Name     string
	Priority uint32
	Limits   *pb.JobLimits
}

// An SQLResult iterates over the rows of a statement; CREATE has none. The Go types of the values:
//
//	bigint, double precision, boolean   int64, float64, bool
//	text, numeric                       string
//	date, timestamp, timestamptz        time.Time; a string outside of the years 1 to 9999
//	interval                            time.Duration; a string if it has months or does not fit
//	jsonb                               json.RawMessage
//	NULL                                nil
type SQLResult struct {
	*Iterator[[]any]
	Columns, Types []string
	RowCount       uint64 // the rows that a SELECT returns, or that a CREATE has written
	Skipped        uint64 // bad records
	Job            *Job   // nil for EXPLAIN; cancel it to stop maintaining a materialized view
	// Warnings are reasons to doubt the rows, such as a stale view.
	Warnings []string
}

// SQL runs a statement as a job, with args for $1, $2 and so on, and waits for it. If ctx ends, it
// cancels the job. The iteration also uses ctx.
func (c *Client) SQL(ctx context.Context, statement string, args ...any) (*SQLResult, error) {
	return c.SQLWith(ctx, SQLOptions{}, statement, args...)
}

// SQLWith is SQL with options.
func (c *Client) SQLWith(ctx context.Context, o SQLOptions, statement string, args ...any) (*SQLResult, error) {
	prepared, err := c.prepare(ctx, o, statement, args)
	if err != nil {
		return nil, err
	} else if prepared.Explain {
		return c.explain(ctx, prepared.Spec)
	}
	job, status, err := c.run(ctx, prepared.Spec)
	if err != nil {
		return nil, err
	}
	rows := mapIterator(job.fileRows(ctx), func(row Entry) ([]any, error) {
		return sqltext.ParseRow(string(row.Value), status.OutputTypes)
	})
	if len(prepared.Spec.Output.GetPrefix()) > 0 {
		rows.Close()
	}
	return &SQLResult{rows, status.OutputColumns, status.OutputTypes, status.OutputRecords, status.BadCount, job, status.Warnings}, nil
}

func (c *Client) prepare(ctx context.Context, o SQLOptions, statement string, args []any) (*pb.PrepareQueryResponse, error) {
	query := &pb.Query{Text: statement, TimeZone: o.TimeZone}
	for i, arg := range args {
		text, err := sqltext.Format(arg)
		if err != nil {
			return nil, invalid("parameter $%d: %v", i+1, err)
		}
		query.Parameters = append(query.Parameters, &pb.Query_Parameter{Text: text})
	}
	prepared, err := session.Call[pb.PrepareQueryResponse](ctx, c.session,
		session.Method{Name: "Jobs/PrepareQuery"}, &pb.PrepareQueryRequest{Query: query})
	if err != nil {
		return nil, err
	}
	spec := prepared.Spec
	spec.Timestamp, spec.Priority, spec.Limits = o.At, o.Priority, o.Limits
	if o.Name != "" {
		spec.Name = o.Name
	}
	if o.Replace {
		if len(spec.Output.GetPrefix()) == 0 {
			return nil, invalid("Replace applies only to CREATE TABLE and CREATE MATERIALIZED VIEW")
		}
		spec.Output.ReplaceAll = true
	}
	return prepared, nil
}

func (c *Client) explain(ctx context.Context, spec *pb.JobSpec) (*SQLResult, error) {
	plan, err := session.Call[pb.ExplainQueryResponse](ctx, c.session,
		session.Method{Name: "Jobs/ExplainQuery", Takes: 25 * time.Second}, &pb.ExplainQueryRequest{Spec: spec})
	if err != nil {
		return nil, err
	}
	rows := &Iterator[[]any]{fetch: func() ([][]any, error) { return nil, io.EOF }}
	for _, line := range plan.Lines {
		rows.page = append(rows.page, []any{line})
	}
	return &SQLResult{Iterator: rows, Columns: []string{"QUERY PLAN"}, Types: []string{"text"},
		RowCount: uint64(len(plan.Lines))}, nil
}
