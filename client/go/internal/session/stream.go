package session

import (
	"context"
	"io"
	"time"

	"google.golang.org/protobuf/proto"

	"kvd/internal/errs"
	pb "kvd/kvdpb"
)

const (
	streamSilenceMax      = 4 * time.Second // in addition to the patience of the attempt
	failuresBeforeWarning = 10
	forever               = 100 * 365 * 24 * time.Hour
)

// A Resume function returns the request for the remainder of a stream, with the header if the
// request has one, and the key whose leader should serve it.
type Resume func(*pb.RequestHeader) (request proto.Message, key string)

// A Stream is a server stream that continues at another store when it breaks or stays silent. Only
// Close may be called concurrently.
type Stream[R any] struct {
	// MayEnd makes reads return io.EOF when the store ends the call, instead of resuming.
	MayEnd bool
	// Pin may be set before the first read.
	Pin *Pin

	session  *Session
	ctx      context.Context
	cancel   context.CancelFunc
	method   string
	resume   Resume
	key      string
	history  context.Context // of the cluster of the last call
	call     *call[R]
	retries  retries
	frozenAt time.Time
}

// NewStream returns a stream that lasts until ctx ends or it is closed. The first read opens it.
func NewStream[R any](ctx context.Context, s *Session, method string, resume Resume) *Stream[R] {
	ctx, cancel := context.WithCancel(ctx)
	return &Stream[R]{session: s, ctx: ctx, cancel: cancel, method: method, resume: resume}
}

// Close makes current and later reads fail.
func (s *Stream[R]) Close() { s.cancel() }

// Read returns the next response. Any error, such as the default timeout, closes the stream.
func (s *Stream[R]) Read() (*R, error) {
	ctx, cancel := context.WithDeadline(s.ctx, s.session.Deadline(s.ctx))
	defer cancel()
	response, err := s.Await(ctx)
	if err != nil {
		if err != io.EOF && s.call != nil && s.call.silence >= silenceMin {
			s.call.store.cluster.routing.noteFailure(s.call.store.address, true)
			s.session.suspect(s.call.store.cluster)
		}
		s.Close()
	}
	return response, err
}

// Await returns the next response, without the default timeout. The stream outlasts ctx.
func (s *Stream[R]) Await(ctx context.Context) (*R, error) {
	r := &s.retries
	r.deadline, r.pin = time.Now().Add(forever), s.Pin
	for s.ctx.Err() == nil {
		response, f := s.attempt(ctx)
		switch {
		case f == nil:
			r.attempt, r.logins, r.doubts, r.cause = 0, 0, 0, ""
			s.noteResponse(response)
			return response, nil
		case f == errInterrupted:
			return nil, s.interrupted(ctx)
		case f == errEnded && s.MayEnd:
			return nil, io.EOF
		case f == errFrozen:
			s.frozenAt = time.Now()
		case errs.Ended(s.ctx):
			return nil, s.interrupted(s.ctx)
		}
		if s.call != nil {
			s.call.cancel()
			s.call = nil
		}
		if r.attempt == failuresBeforeWarning {
			s.session.Logf("%s is interrupted and keeps retrying: %s: %s", s.method, r.route.address, f.text)
		}
		if err := s.session.pause(ctx, r, f); err != nil {
			return nil, err
		}
	}
	return nil, s.interrupted(s.ctx)
}

// noteResponse starts the surveys of a client that only reads streams.
func (s *Stream[R]) noteResponse(response any) {
	if c := s.retries.cluster; s.session.mayMove(c) {
		s.session.route(c, s.key, time.Now(), false) // the periodic survey follows the refresh of the map
		if page, ok := response.(Response); ok && page.GetHeader().GetReadOnly() {
			s.session.suspect(c)
		}
	}
}

func (s *Stream[R]) interrupted(ctx context.Context) error {
	detail := "waiting for " + s.method
	if s.retries.cause != "" {
		detail += "; " + s.retries.cause
	}
	return errs.Interrupted(ctx, detail)
}

func (s *Stream[R]) attempt(ctx context.Context) (*R, *failure) {
	if s.call == nil {
		header := &pb.RequestHeader{}
		request, key := s.resume(header)
		if f := s.session.begin(ctx, &s.retries, key); f != nil {
			return nil, f
		}
		// The timestamp of a scan may lie beyond a forced promotion.
		if scan, ok := request.(*pb.ScanRequest); ok && scan.GetRead().GetTimestamp() != 0 &&
			s.history != nil && s.history != s.retries.cluster.history {
			return nil, errHistoryEnded
		}
		s.history = s.retries.cluster.history
		header.ClusterId, s.key = s.retries.cluster.id.Load(), key
		s.call = startCall[R](s.ctx, s.session, s.retries.store, s.method, request)
	}
	return s.call.next(ctx, streamSilenceMax+s.retries.patience(), time.Since(s.frozenAt) > frozenInterval)
}
