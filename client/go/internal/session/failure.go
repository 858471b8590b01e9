package session

import (
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/runtime/protoimpl"

	"kvd/internal/errs"
	pb "kvd/kvdpb"
)

// A failure is the result of one unsuccessful attempt. It is immutable.
type failure struct {
	code      codes.Code
	text      string
	detail    *pb.ErrorDetail
	reason    pb.Status_Reason
	lost      bool // the store has not responded
	ambiguous bool // the attempt may have been executed
	ofItem    bool // the store has responded to an item of a pipeline
	ofLogin   bool // the store has refused the password, so a new login does not help
}

var errShutDown = &failure{code: codes.Canceled, text: "the client is closed", lost: true}

func noResponse(sent bool) *failure {
	return &failure{code: codes.DeadlineExceeded, text: "no response", lost: true, ambiguous: sent}
}

func (f *failure) parseDetail(encoded []byte) {
	f.detail = &pb.ErrorDetail{}
	f.ambiguous = proto.Unmarshal(encoded, f.detail) != nil || f.detail.GetOutcomeUnknown() != nil
}

func itemFailure(s *pb.Status) *failure {
	f := &failure{code: codes.Code(s.Code), text: s.Message, reason: s.Reason, ofItem: true}
	if len(s.Details) > 0 {
		f.parseDetail(s.Details[0].Value)
	}
	f.ambiguous = f.ambiguous || f.code == codes.Unknown || f.code == codes.DeadlineExceeded
	return f
}

// rpcFailure converts the error of a call whose request may have been sent.
func rpcFailure(err error) *failure {
	s := status.Convert(err).Proto()
	// The reason is an unknown field of gRPC's type, which has no ProtoReflect in Debian 12.
	var extended pb.Status
	_ = proto.Unmarshal(protoimpl.X.MessageOf(s).GetUnknown(), &extended)
	f := &failure{code: codes.Code(s.Code), text: s.Message, reason: extended.Reason}
	if len(s.Details) > 0 {
		f.parseDetail(s.Details[0].Value)
		return f
	}
	switch f.code {
	case codes.Canceled, codes.Unknown, codes.DeadlineExceeded, codes.Internal, codes.Unavailable:
		f.lost, f.ambiguous = true, true
	}
	return f
}

// connectFailure converts the error of a call that could not be started.
func connectFailure(err error) *failure {
	f := rpcFailure(err).withAmbiguity(false)
	if f.code == codes.Unavailable && !strings.Contains(f.text, "dial tcp") {
		f.text += "; check TLSDir: the store may require TLS, or another certificate"
	}
	return f
}

func (f failure) withAmbiguity(ambiguous bool) *failure {
	f.ambiguous = ambiguous
	return &f
}

// transient, recorded and the field ambiguous implement the table of docs/reference/errors.md. The
// detail and the code determine the row, because a reason without a detail has the rule of its code.
func (f *failure) transient() bool {
	return f.lost || f.code == codes.Unavailable || f.code == codes.DeadlineExceeded ||
		f.code == codes.Unknown || f.detail.GetBusy() != nil
}

// recorded reports whether the group has stored this error as the result of all attempts.
func (f *failure) recorded() bool {
	return f.detail.GetDetail() == nil && !f.ofLogin && (f.code == codes.InvalidArgument ||
		f.code == codes.FailedPrecondition || f.code == codes.OutOfRange) && !f.unknownItem()
}

// ofRole reports whether the cluster may have refused the request because it is not a primary. It
// then refuses the retry of a write from before the change of its role with SessionExpired.
func (f *failure) ofRole() bool {
	return f.reason == pb.Status_READ_ONLY || f.reason == pb.Status_REPLACED || f.detail.GetSessionExpired() != nil
}

// unknownItem reports whether a store up to release 0.4.0 has not recognised the type of a request.
func (f *failure) unknownItem() bool {
	return f.code == codes.InvalidArgument &&
		(f.text == "request: the item is empty" || f.text == "request: the item holds none")
}

// conflict reports whether a concurrent operation was in the way. A unique violation has the same
// detail, with another code.
func (f *failure) conflict() bool { return f.code == codes.Aborted && f.detail.GetConflict() != nil }

// asBusy returns a transient failure with the same text.
func (f *failure) asBusy() *failure {
	return &failure{code: codes.ResourceExhausted, text: f.text,
		detail: &pb.ErrorDetail{Detail: &pb.ErrorDetail_Busy{Busy: &pb.Busy{}}}}
}

// StatusError converts an error that is a part of a response, and reports whether it is a Conflict.
func StatusError(s *pb.Status) (conflict bool, _ error) {
	f := itemFailure(s)
	return f.conflict(), f.toError()
}

func (f *failure) retryAfter() time.Duration {
	ms := f.detail.GetBusy().GetRetryAfterMs() + f.detail.GetNotLeader().GetRetryAfterMs()
	return time.Duration(ms) * time.Millisecond
}

var kinds = map[codes.Code]error{
	codes.InvalidArgument:    errs.InvalidArgument,
	codes.NotFound:           errs.NotFound,
	codes.AlreadyExists:      errs.UniqueViolation,
	codes.PermissionDenied:   errs.PermissionDenied,
	codes.ResourceExhausted:  errs.QuotaExceeded,
	codes.FailedPrecondition: errs.FailedPrecondition,
	codes.Aborted:            errs.Aborted,
	codes.OutOfRange:         errs.FailedPrecondition,
	codes.DataLoss:           errs.Corruption,
	codes.Unauthenticated:    errs.Unauthenticated,
}

func (f *failure) toError() error {
	kind, limit := kinds[f.code], f.detail.GetLimitExceeded()
	switch {
	case limit != nil && f.code == codes.OutOfRange:
		discarded := &errs.HistoryError{Message: f.text}
		if limit.Field == "timestamp" {
			discarded.Oldest = limit.Limit
		}
		return discarded
	case limit != nil:
		kind = errs.LimitExceeded
	case f.detail.GetDiskFull() != nil:
		kind = errs.DiskFull
	case f.code == codes.Unimplemented && f.ofItem:
		kind = errs.FailedPrecondition
	case f.code == codes.Unimplemented:
		return errs.New(errs.FailedPrecondition, "the server does not support this call: it is an "+
			"older version of kvd, or the address is not that of kvd's --listen")
	}
	return errs.New(kind, "%s", f.text)
}
