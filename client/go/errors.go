package kvd

import (
	"fmt"

	"kvd/internal/errs"
)

// Compare errors with errors.Is. After any error but ErrOutcomeUnknown, an atomic write has not
// been applied and will not be.
var (
	// ErrOutcomeUnknown means that the write may have been applied, or may still be. The error also
	// matches context.Canceled, context.DeadlineExceeded or ErrClosed if that was its cause.
	ErrOutcomeUnknown = errs.OutcomeUnknown
	// ErrTimeout means that the call has reached its deadline. It matches context.DeadlineExceeded.
	ErrTimeout = errs.Timeout
	// ErrWaitTimeout means that the MaxWait for a lock, barrier, leader or work item is over.
	ErrWaitTimeout = errs.WaitTimeout
	// ErrInvalidArgument means that an argument is not valid.
	ErrInvalidArgument = errs.InvalidArgument
	// ErrLimitExceeded is an ErrInvalidArgument for a size or number.
	ErrLimitExceeded = errs.LimitExceeded
	// ErrFailedPrecondition means that the stored data does not allow the call.
	ErrFailedPrecondition = errs.FailedPrecondition
	// ErrConditionFailed is the ErrFailedPrecondition of a ConditionError.
	ErrConditionFailed = errs.ConditionFailed
	// ErrHistoryDiscarded is the ErrFailedPrecondition of a HistoryError.
	ErrHistoryDiscarded = errs.HistoryDiscarded
	// ErrNotFound means that a lease, job or index does not exist. A missing key is not an error.
	ErrNotFound = errs.NotFound
	// ErrAborted means that a concurrent operation prevents this one.
	ErrAborted = errs.Aborted
	// ErrLeaseLost is an ErrAborted: another program may have the lock or work item.
	ErrLeaseLost = errs.LeaseLost
	// ErrUnauthenticated means that the credentials are missing or wrong.
	ErrUnauthenticated = errs.Unauthenticated
	// ErrPermissionDenied means that the user lacks a permission.
	ErrPermissionDenied = errs.PermissionDenied
	// ErrDiskFull means that the cluster accepts no more data. Reads and deletes still work.
	ErrDiskFull = errs.DiskFull
	// ErrQuotaExceeded means that a storage quota or another limit on stored objects is reached.
	ErrQuotaExceeded = errs.QuotaExceeded
	// ErrCorruption means that a value does not match its checksum, or a response is malformed.
	ErrCorruption = errs.Corruption
	// ErrJobFailed means that a job has failed or was cancelled.
	ErrJobFailed = errs.JobFailed
	// ErrClosed means that the client, or the object that was called, has been closed.
	ErrClosed = errs.Closed
)

// A HistoryError reports a timestamp that is older than the retained history. Its field Oldest is
// the oldest timestamp that can be read, or 0 if the store has not named it.
type HistoryError = errs.HistoryError

// A ConditionError reports the first condition of a write that does not hold.
type ConditionError struct {
	Key            string
	CurrentVersion uint64 // 0 if the key is missing
}

func (e *ConditionError) Error() string {
	return fmt.Sprintf("kvd: the condition on key %q does not hold; nothing was written", e.Key)
}

func (e *ConditionError) Unwrap() error { return ErrConditionFailed }

func invalid(format string, args ...any) error { return errs.New(ErrInvalidArgument, format, args...) }

func firstError(errors ...error) error {
	for _, err := range errors {
		if err != nil {
			return err
		}
	}
	return nil
}

func checkCount(items, expected int) error {
	if items != expected {
		return errs.New(ErrCorruption, "the response has %d items instead of %d", items, expected)
	}
	return nil
}
