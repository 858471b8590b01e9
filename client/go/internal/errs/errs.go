// Package errs defines the errors of the client. Package kvd exports and documents them.
package errs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// The kinds of errors.
var (
	OutcomeUnknown     = errors.New("kvd: outcome unknown")
	Timeout            = New(context.DeadlineExceeded, "timed out")
	WaitTimeout        = errors.New("kvd: the wait has timed out")
	InvalidArgument    = errors.New("kvd: invalid argument")
	LimitExceeded      = New(InvalidArgument, "limit exceeded")
	FailedPrecondition = errors.New("kvd: failed precondition")
	ConditionFailed    = New(FailedPrecondition, "condition failed")
	HistoryDiscarded   = New(FailedPrecondition, "history discarded")
	NotFound           = errors.New("kvd: not found")
	UniqueViolation    = errors.New("kvd: unique violation")
	Aborted            = errors.New("kvd: aborted")
	LeaseLost          = New(Aborted, "lease lost")
	Unauthenticated    = errors.New("kvd: unauthenticated")
	PermissionDenied   = errors.New("kvd: permission denied")
	DiskFull           = errors.New("kvd: disk full")
	QuotaExceeded      = errors.New("kvd: quota exceeded")
	Corruption         = errors.New("kvd: corruption")
	JobFailed          = errors.New("kvd: job failed")
	Closed             = errors.New("kvd: closed")
)

type described struct {
	kind error
	text string
}

func (e *described) Error() string { return "kvd: " + e.text }
func (e *described) Unwrap() error { return e.kind }

// New returns an error that matches kind, which may be nil, without repeating its text.
func New(kind error, format string, args ...any) error {
	return &described{kind, fmt.Sprintf(format, args...)}
}

type unknown struct {
	described
	cause error
}

// Is hides the other kinds of the cause, because they promise that nothing was written.
func (e *unknown) Is(target error) bool {
	return (target == context.Canceled || target == context.DeadlineExceeded || target == Closed) &&
		errors.Is(e.cause, target)
}

// Unknown returns an OutcomeUnknown error for a change whose attempts have ended with cause.
func Unknown(change string, cause error) error {
	text := fmt.Sprintf("%s may have been applied (%v)", change, cause)
	return &unknown{described{OutcomeUnknown, text}, cause}
}

// Definite converts the error of a change whose outcome does not matter to the caller: it replaces
// OutcomeUnknown by its cause, and describes the action that has failed.
func Definite(err error, format string, args ...any) error {
	if u, ok := err.(*unknown); ok {
		err = u.cause
	}
	return New(err, "%s: %s", fmt.Sprintf(format, args...), strings.TrimPrefix(err.Error(), "kvd: "))
}

// Ended reports whether the context is cancelled or past its deadline, which its Err shows later.
func Ended(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && !time.Now().Before(deadline)
}

// Interrupted returns the error of a call that was cancelled, or else has reached its deadline.
func Interrupted(ctx context.Context, detail string) error {
	if ctx.Err() == context.Canceled {
		return New(context.Canceled, "cancelled: %s", detail)
	}
	return New(Timeout, "timed out: %s", detail)
}

// HistoryError has the details of HistoryDiscarded.
type HistoryError struct {
	Message string
	Oldest  uint64 // the oldest timestamp that can be read; 0 if the store has not named it
}

func (e *HistoryError) Error() string { return "kvd: " + e.Message }
func (e *HistoryError) Unwrap() error { return HistoryDiscarded }
