package kvd

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"time"

	"google.golang.org/protobuf/proto"

	"kvd/internal/bulkrows"
	"kvd/internal/errs"
	"kvd/internal/session"
	pb "kvd/kvdpb"
)

const (
	bulkMemoryBytes  = 64 << 20
	bulkRoundsMax    = 100
	bulkStepTimeout  = time.Minute
	bulkKeepInterval = 5 * time.Second
)

// BulkOptions describe a bulk change.
type BulkOptions struct {
	Ranges      []Range // 1 to 64, without overlaps; they contain all rows
	Replace     bool    // deletes all other keys of the ranges
	LastWins    bool    // allows a key to be written repeatedly
	Exclusive   bool    // blocks other writers of the ranges from before the function is called
	Description string  // for the list of operations
}

// BulkResult describes a committed bulk change.
type BulkResult struct {
	Timestamp uint64
	Rows      uint64
	UndoFor   time.Duration // the cluster keeps the previous data for this long
}

// A BulkWriter collects rows in any order, from one goroutine. Beyond 64 MiB, it uses a temporary
// file. An error of one of its methods also makes the change fail.
type BulkWriter struct {
	session *session.Session
	pin     session.Pin
	ranges  []Range
	rows    bulkrows.Sorter
	begin   pb.BeginChangeRequest
	state   *pb.ChangeResponse // nil until the change is open
	err     error
}

// Bulk calls the function once, and applies its rows atomically, whatever their size. If ctx has no
// deadline, each step may take a minute.
func (c *Client) Bulk(ctx context.Context, o BulkOptions, fill func(*BulkWriter) error) (BulkResult, error) {
	w := &BulkWriter{session: c.session, ranges: append([]Range{}, o.Ranges...),
		rows:  bulkrows.Sorter{MemoryBytes: bulkMemoryBytes, LastWins: o.LastWins},
		begin: pb.BeginChangeRequest{RequestId: session.Random() | 1, Description: o.Description, Exclusive: o.Exclusive}}
	sort.Slice(w.ranges, func(i, j int) bool { return w.ranges[i].Start < w.ranges[j].Start })
	for _, keys := range w.ranges {
		if err := keys.checkExplicit(); err != nil {
			return BulkResult{}, err
		}
		w.begin.Ranges = append(w.begin.Ranges, &pb.ChangeRange{Range: keys.message(), Replace: o.Replace})
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer w.close()
	if o.Exclusive {
		if err := w.open(ctx); err != nil {
			return BulkResult{}, err
		}
	}
	if err := fill(w); err != nil || w.err != nil {
		return BulkResult{}, firstError(err, w.err)
	}
	return w.commit(ctx)
}

// Clear deletes any number of keys atomically, in constant time.
func (c *Client) Clear(ctx context.Context, keys Range) (BulkResult, error) {
	if keys.empty() {
		return BulkResult{}, keys.check()
	}
	return c.Bulk(ctx, BulkOptions{Ranges: []Range{keys}, Replace: true}, func(w *BulkWriter) error {
		w.begin.Kind = "delete"
		return nil
	})
}

// Opened returns the timestamp at which the function of an exclusive change should read.
func (w *BulkWriter) Opened() uint64 { return w.state.GetOpened() }

// Put adds a copy of a row. Option: WithTTL.
func (w *BulkWriter) Put(key string, value []byte, opts ...Option) error {
	o, err := parseOptions("BulkWriter.Put", optionTTL, opts)
	w.err = firstError(w.err, err, checkValue(value))
	return w.add(bulkrows.Row{Key: key, Value: string(value), TTLMs: o.ttlMs})
}

// Delete adds the deletion of a key.
func (w *BulkWriter) Delete(key string) error { return w.add(bulkrows.Row{Key: key, Delete: true}) }

func (w *BulkWriter) add(row bulkrows.Row) error {
	if w.err = firstError(w.err, checkKey(row.Key)); w.err != nil {
		return w.err
	}
	for _, keys := range w.ranges {
		if keys.Contains(row.Key) {
			w.begin.ExpectedRows++
			w.begin.ExpectedBytes += uint64(len(row.Key) + len(row.Value))
			w.err = w.rows.Add(row)
			return w.err
		}
	}
	w.err = invalid("key %q is outside of the ranges %q", row.Key, w.ranges)
	return w.err
}

func bulkStep(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, bulkStepTimeout)
}

func (w *BulkWriter) send(ctx context.Context, method string, request proto.Message) (*pb.ChangeResponse, error) {
	ctx, cancel := bulkStep(ctx)
	defer cancel()
	return session.Call[pb.ChangeResponse](ctx, w.session,
		session.Method{Name: "Bulk/" + method, Takes: 10 * time.Second, Pin: &w.pin}, request)
}

// errNewRound means that a shard has moved, and all rows must be staged again.
var errNewRound = errs.New(ErrAborted, "a shard has moved during the bulk change: start again")

func (w *BulkWriter) step(ctx context.Context, method string, request proto.Message) error {
	state, err := w.send(ctx, method, request)
	switch {
	case err != nil:
		return err
	case state.OverQuota:
		err = errs.New(ErrQuotaExceeded, "%s", state.Reason)
	case state.State == pb.ChangeResponse_CANCELLED:
		err = errs.New(ErrAborted, "bulk change %d was cancelled: %s", state.ChangeId, state.Reason)
	case state.State != pb.ChangeResponse_COMMITTED && w.state != nil && state.Round != w.state.Round:
		err = errNewRound
	}
	w.state = state
	return err
}

// open waits for other bulk changes of the ranges.
func (w *BulkWriter) open(ctx context.Context) (err error) {
	opening, cancel := bulkStep(ctx)
	defer cancel()
	for w.state == nil && err == nil {
		if err = w.step(opening, "BeginChange", &w.begin); err == nil {
			w.keepOpen(ctx)
		} else if w.state == nil && errors.Is(err, ErrAborted) {
			err = w.session.Sleep(opening, 200*time.Millisecond, err.Error())
		}
	}
	return err
}

// keepOpen prevents the timeout of the change while the function runs, or a step is on a slow link.
func (w *BulkWriter) keepOpen(ctx context.Context) {
	request := &pb.KeepChangeRequest{ChangeId: w.state.ChangeId}
	w.session.Go(func(context.Context) {
		for w.session.Sleep(ctx, bulkKeepInterval, "") == nil {
			_, _ = w.send(ctx, "KeepChange", request) // the commit reports a change that has ended
		}
	})
}

func (w *BulkWriter) commit(ctx context.Context) (BulkResult, error) {
	if err := w.open(ctx); err != nil {
		return BulkResult{}, err
	}
	for {
		rows, err := w.commitRound(ctx)
		if err == nil {
			return BulkResult{w.state.Committed, rows, time.Duration(w.state.UndoSeconds) * time.Second}, nil
		} else if err != errNewRound || w.begin.Exclusive || w.state.Round > bulkRoundsMax {
			return BulkResult{}, err
		}
	}
}

func (w *BulkWriter) commitRound(ctx context.Context) (rows uint64, err error) {
	id, round := w.state.ChangeId, w.state.Round
	rows, err = w.rows.Encode(w.state.Opened>>counterBits, func(blocks [][]byte) error {
		return w.step(ctx, "StageBlocks", &pb.StageBlocksRequest{ChangeId: id, Round: round, Blocks: blocks})
	})
	for err == nil && w.state.State != pb.ChangeResponse_COMMITTED {
		before := w.state
		err = w.step(ctx, "CommitChange", &pb.CommitChangeRequest{ChangeId: id, Round: round, Rows: rows})
		if w.state == before {
			err = errs.Unknown(fmt.Sprintf("bulk change %d", id), err)
		}
	}
	return rows, err
}

func (w *BulkWriter) close() {
	w.err = errs.New(ErrClosed, "the function of the bulk change has returned")
	w.rows.Close()
	if state := w.state.GetState(); state == pb.ChangeResponse_STAGING || state == pb.ChangeResponse_COMMITTING {
		ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
		defer cancel()
		// If this fails, the change ends at its timeout.
		_, _ = w.send(ctx, "CancelChange", &pb.CancelChangeRequest{ChangeId: w.state.ChangeId})
	}
}
