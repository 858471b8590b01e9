package kvd

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"kvd/internal/errs"
	"kvd/internal/session"
	pb "kvd/kvdpb"
)

const jobWatchTime, jobPollMin, jobPollMax = 3 * time.Second, 20 * time.Millisecond, time.Second

// A Job is a submitted MapReduce job. After the client has moved to a new primary, its methods return
// ErrAborted.
type Job struct {
	ID     uint64
	client *Client
	pin    *session.Pin
}

// Job returns the job with this ID, without contacting a store.
func (c *Client) Job(id uint64) *Job { return &Job{id, c, &session.Pin{}} }

// SubmitJob starts a job exactly once.
func (c *Client) SubmitJob(ctx context.Context, spec JobSpec) (*Job, error) {
	return c.submit(ctx, spec.message(), &session.Pin{})
}

func (c *Client) submit(ctx context.Context, spec *pb.JobSpec, pin *session.Pin) (*Job, error) {
	response, err := session.Call[pb.SubmitJobResponse](ctx, c.session,
		session.Method{Name: "Jobs/SubmitJob", Takes: 30 * time.Second, Changes: true, Pin: pin},
		&pb.SubmitJobRequest{Spec: spec, Nonce: session.Random() | 1})
	if err != nil {
		return nil, err
	}
	return &Job{response.JobId, c, pin}, nil
}

// RunJob starts a job and waits for it. If ctx ends, it cancels the job. Once the job is submitted,
// it is returned even with an error.
func (c *Client) RunJob(ctx context.Context, spec JobSpec) (*Job, error) {
	job, _, err := c.run(ctx, spec.message())
	return job, err
}

// run repeats a job that writes no keys if the client moves to a new primary meanwhile.
func (c *Client) run(ctx context.Context, spec *pb.JobSpec) (*Job, *pb.JobStatus, error) {
	for {
		pin := &session.Pin{}
		job, status, err := c.runOnce(ctx, spec, pin)
		if err == nil || len(spec.Output.GetPrefix()) > 0 || !c.session.HasLeft(pin) {
			return job, status, err
		}
	}
}

func (c *Client) runOnce(ctx context.Context, spec *pb.JobSpec, pin *session.Pin) (*Job, *pb.JobStatus, error) {
	job, err := c.submit(ctx, spec, pin)
	if err != nil {
		return nil, nil, err
	}
	status, err := job.Wait(ctx)
	if status != nil {
		return job, status, err
	}
	cleanup, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	cancelled := errs.Ended(ctx) && job.Cancel(cleanup, "the client's context has ended") == nil
	if len(spec.Output.GetPrefix()) > 0 && !(cancelled && job.hasState(cleanup, pb.JobStatus_CANCELLED)) {
		err = errs.Unknown(fmt.Sprintf("the output of job %d", job.ID), err)
	}
	return job, nil, err
}

func (j *Job) hasState(ctx context.Context, state pb.JobStatus_State) bool {
	status, _ := j.Status(ctx)
	return status.GetState() == state
}

// DryRunJob runs a job on its first ten records, and writes nothing.
func (c *Client) DryRunJob(ctx context.Context, spec JobSpec) (*pb.DryRunResponse, error) {
	response, err := session.Call[pb.DryRunResponse](ctx, c.session,
		session.Method{Name: "Jobs/DryRun", Takes: time.Minute}, &pb.DryRunRequest{Spec: spec.message()})
	if response.GetError() != "" {
		err = errs.New(ErrJobFailed, "%s", response.Error)
	}
	return response, err
}

// JobFunctions returns the built-in functions and the templates.
func (c *Client) JobFunctions(ctx context.Context) (*pb.ListFunctionsResponse, error) {
	return session.Call[pb.ListFunctionsResponse](ctx, c.session,
		session.Method{Name: "Jobs/ListFunctions"}, &pb.ListFunctionsRequest{})
}

// A JobFilter selects jobs.
type JobFilter struct {
	Open   bool   // only unfinished jobs
	Before uint64 // only lower IDs
	Limit  uint32 // the default is 100
}

// Jobs lists jobs, the newest first.
func (c *Client) Jobs(ctx context.Context, filter JobFilter) ([]*pb.JobStatus, error) {
	response, err := session.Call[pb.ListJobsResponse](ctx, c.session, session.Method{Name: "Jobs/ListJobs"},
		&pb.ListJobsRequest{Open: filter.Open, Before: filter.Before, Limit: filter.Limit})
	return response.GetJobs(), err
}

// Views returns the materialized views that have keys with the prefix. A view's Warning is empty
// unless it is stale, omits bad records, or reads outdated types.
func (c *Client) Views(ctx context.Context, prefix string) ([]*pb.ListViewsResponse_View, error) {
	response, err := session.Call[pb.ListViewsResponse](ctx, c.session, session.Method{Name: "Jobs/ListViews"},
		&pb.ListViewsRequest{Range: &pb.KeyRange{Start: []byte(prefix), End: []byte(Prefix(prefix).End)}})
	var views []*pb.ListViewsResponse_View
	for _, view := range response.GetViews() {
		if view.Dropped == 0 {
			views = append(views, view)
		}
	}
	return views, err
}

// Status returns the state, the progress and the counters of the job.
func (j *Job) Status(ctx context.Context) (*pb.JobStatus, error) {
	response, err := session.Call[pb.GetJobResponse](ctx, j.client.session,
		session.Method{Name: "Jobs/GetJob", Pin: j.pin}, &pb.GetJobRequest{JobId: j.ID})
	return response.GetJob(), err
}

// Cancel stops the job, unless its output is already being published.
func (j *Job) Cancel(ctx context.Context, reason string) error {
	_, err := session.Call[pb.CancelJobResponse](ctx, j.client.session,
		session.Method{Name: "Jobs/CancelJob", Changes: true, Pin: j.pin},
		&pb.CancelJobRequest{JobId: j.ID, Reason: reason})
	return err
}

// Logs returns the lines that the job's code has printed.
func (j *Job) Logs(ctx context.Context) ([]*pb.FetchLogResponse_Line, error) {
	response, err := session.Call[pb.FetchLogResponse](ctx, j.client.session,
		session.Method{Name: "Jobs/FetchLog", Takes: 5 * time.Second, Pin: j.pin},
		&pb.FetchLogRequest{JobId: j.ID})
	return response.GetLines(), err
}

// Wait returns when the job is done, or a continuous job has published its first output. With
// ErrJobFailed, it also returns the status.
func (j *Job) Wait(ctx context.Context) (*pb.JobStatus, error) {
	began := time.Now()
	j.watchBriefly(ctx)
	for {
		status, err := j.Status(ctx)
		state := strings.ToLower(status.GetState().String())
		switch {
		case err != nil:
			return nil, err
		case status.GetState() == pb.JobStatus_FAILED || status.GetState() == pb.JobStatus_CANCELLED:
			return status, errs.New(ErrJobFailed, "job %d %s: %s", j.ID, state, status.Reason)
		case status.GetState() == pb.JobStatus_DONE || status.GetStanding().GetRuns() > 0:
			return status, nil
		}
		pause := shorter(jobPollMin+time.Since(began)/20, jobPollMax)
		if err := j.client.session.Sleep(ctx, pause, fmt.Sprintf("job %d is %s", j.ID, state)); err != nil {
			return nil, err
		}
	}
}

// watchBriefly sees the end of a short job without the delay of polling.
func (j *Job) watchBriefly(ctx context.Context) {
	stream := session.NewStream[pb.GetJobResponse](ctx, j.client.session, "Jobs/WatchJob",
		func(*pb.RequestHeader) (proto.Message, string) { return &pb.GetJobRequest{JobId: j.ID}, "" })
	stream.MayEnd, stream.Pin = true, j.pin
	defer stream.Close()
	ctx, cancel := context.WithTimeout(ctx, jobWatchTime)
	defer cancel()
	for {
		if update, err := stream.Await(ctx); err != nil || update.Job.GetStanding().GetRuns() > 0 {
			return
		}
	}
}

// Rows waits for the job, and iterates over its output. The keys lack the output's prefix.
func (j *Job) Rows(ctx context.Context) *Iterator[Entry] {
	status, err := j.Wait(ctx)
	if err != nil {
		return &Iterator[Entry]{err: err}
	}
	prefix := string(status.Spec.GetOutput().GetPrefix())
	if prefix == "" {
		return j.fileRows(ctx)
	}
	var o options
	if status.State == pb.JobStatus_DONE {
		o.read = snapshotAt(status.OutputTimestamp) // a later job may have replaced the keys
	}
	return mapIterator(&j.client.scan(ctx, Prefix(prefix), o).Iterator, func(entry Entry) (Entry, error) {
		entry.Key = entry.Key[len(prefix):]
		return entry, nil
	})
}

func (j *Job) fileRows(ctx context.Context) *Iterator[Entry] {
	ctx, cancel := context.WithCancel(ctx)
	reader := &resultReader{ctx: ctx, job: j, partitions: 1}
	return &Iterator[Entry]{fetch: reader.readPage, release: cancel}
}

// resultReader reads an output that is not in keys. A new stream repeats its partition from the
// first row, so the reader skips the rows that it has delivered.
type resultReader struct {
	ctx                   context.Context
	job                   *Job
	stream                *session.Stream[pb.FetchResultResponse]
	partition, partitions uint32
	received, delivered   int
}

func (r *resultReader) readPage() (entries []Entry, _ error) {
	if r.partition >= r.partitions {
		return nil, io.EOF
	}
	if r.stream == nil {
		r.stream = session.NewStream[pb.FetchResultResponse](r.ctx, r.job.client.session, "Jobs/FetchResult",
			func(*pb.RequestHeader) (proto.Message, string) {
				r.received = 0
				return &pb.FetchResultRequest{JobId: r.job.ID, Partition: &r.partition}, ""
			})
		r.stream.MayEnd, r.stream.Pin = true, r.job.pin
	}
	page, err := r.stream.Read()
	if err == io.EOF {
		r.stream, r.partition, r.delivered = nil, r.partition+1, 0
		return nil, nil
	}
	for _, row := range page.GetRows() {
		if r.received++; r.received > r.delivered {
			r.delivered++
			entries = append(entries, Entry{Key: string(row.Key), Value: clone(row.Value)})
		}
	}
	r.partitions = page.GetPartitions()
	return entries, err
}
