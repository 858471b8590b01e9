#include "mapreduce/coordinator/state/command.h"

#include "mapreduce/coordinator/state/codec.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/error.h"

namespace kvd::jobs {
namespace {

constexpr uint8_t kHasRun = 1 << 7;
constexpr uint8_t kHasShares = 1 << 6;
constexpr uint8_t kRecovers = 1 << 5;

void TaskLayout(auto& io, Is<TaskId> auto& task) {
  io.Enum(task.phase, Phase::kMap, Phase::kReduce);
  io(task.number);
}

// The fields that follow the kind, the job and the run.
void FieldsLayout(auto& io, Is<Command> auto& c) {
  switch (c.kind) {
    case CommandKind::kSubmit: io.Fixed64(c.nonce); return io(c.spec);
    case CommandKind::kGrant: return io(c.at);
    case CommandKind::kStart:
      io(c.at);
      if (io.Continues(!c.strings.empty())) io(c.strings);
      return;
    case CommandKind::kPlan: return io(c.first, c.final, c.reducers, c.slices);
    case CommandKind::kSplitters: return io(c.strings);
    case CommandKind::kComplete:
      TaskLayout(io, c.task);
      io(c.output);
      // Version 1 expects nothing here.
      if (io.Continues(!c.skipped.empty())) io(c.skipped);
      return;
    case CommandKind::kLost:
      return io.List(c.attempts, [&io](auto& attempt) {
        TaskLayout(io, attempt.task);
        io(attempt.number);
      });
    case CommandKind::kRenew:
      io(c.since, c.at, c.value, c.changed);
      if (io.Continues(c.tables.has_value())) io.Value(c.tables);
      return;
    case CommandKind::kTables: return io.Value(c.tables);
    case CommandKind::kGraph: io.Value(c.tables); return io(c.graph);
    case CommandKind::kSkip: TaskLayout(io, c.task); return io(c.bad);
    case CommandKind::kCrashed: TaskLayout(io, c.task); return io(c.crash);
    case CommandKind::kDecide: return io(c.at, c.repeats[0], c.repeats[1], c.text);
    case CommandKind::kEnd:
      io.Enum(c.state, JobState::kDone, JobState::kCancelled);
      return io(c.text);
    case CommandKind::kSet: io(c.text); return io.Fixed64(c.value);
    case CommandKind::kToFiles: return io(c.text);
    case CommandKind::kSwept:
    case CommandKind::kForget: return;
  }
  io.Require(false);
}

absl::Status AtMost(std::string_view field, uint64_t limit, uint64_t seen, std::string_view unit) {
  return seen <= limit ? absl::OkStatus() : LimitError(field, limit, seen, unit);
}

absl::Status CheckCounters(const Counters& counters) {
  absl::Status status = AtMost("counters", kCountersMax, counters.size(), "counters");
  for (const auto& [name, value] : counters) {
    status.Update(AtMost("a counter's name", kCounterNameMax, name.size(), "bytes"));
  }
  return status;
}

absl::Status CheckBadRecord(const BadRecord& bad) {
  absl::Status status = AtMost("bad record's key", kKeyBytesMax, bad.key.size(), "bytes");
  status.Update(AtMost("bad record's reason", kReasonBytesMax, bad.reason.size(), "bytes"));
  return status;
}

}  // namespace

absl::Status Validate(const Command& c) {
  switch (c.kind) {
    case CommandKind::kSubmit:
      return c.nonce == 0 ? LimitError("nonce", 1, 0, "") : absl::OkStatus();
    case CommandKind::kPlan: {
      absl::Status status = AtMost("slices", kSlicesAtOnceMax, c.slices.size(), "slices");
      status.Update(AtMost("the job's slices", kSlicesMax, c.first + c.slices.size(), "slices"));
      status.Update(AtMost("reducers", kReducersMax, c.reducers, "reducers"));
      return status;
    }
    case CommandKind::kSplitters:
      return AtMost("splitters", kReducersMax - 1, c.strings.size(), "splitters");
    case CommandKind::kComplete: {
      absl::Status status = CheckCounters(c.output.counters);
      for (const BadRecord& bad : c.skipped) status.Update(CheckBadRecord(bad));
      return status;
    }
    case CommandKind::kLost:
      return AtMost("attempts", kLostAtOnceMax, c.attempts.size(), "attempts");
    case CommandKind::kSkip: return CheckBadRecord(c.bad);
    case CommandKind::kRenew: return AtMost("changed", kSlicesMax, c.changed.size(), "slices");
    case CommandKind::kCrashed:
      return AtMost("crash's reason", kCrashReasonBytesMax, c.crash.reason.size(), "bytes");
    case CommandKind::kDecide: return AtMost("result", kResultBytesMax, c.text.size(), "bytes");
    case CommandKind::kEnd:
    case CommandKind::kToFiles: return AtMost("reason", kReasonBytesMax, c.text.size(), "bytes");
    case CommandKind::kSet: return Settings::Check(c.text, c.value);
    case CommandKind::kStart: return AtMost("warnings", kWarningsMax, c.strings.size(), "warnings");
    case CommandKind::kGrant:
    case CommandKind::kTables:
    case CommandKind::kGraph:
    case CommandKind::kSwept:
    case CommandKind::kForget: return absl::OkStatus();
  }
  return absl::InternalError("unknown kind of command");
}

std::string Encode(const Command& c) {
  std::string out;
  Writer w(&out);
  w.Byte(kCommandFormat);
  w.Byte(static_cast<uint8_t>(c.kind) | (c.run != 0 ? kHasRun : 0) | (c.shares ? kHasShares : 0) |
         (c.recovers ? kRecovers : 0));
  w.Varint(c.job);
  if (c.run != 0) w.Varint(c.run);
  Encoder io(&w);
  FieldsLayout(io, c);
  return out;
}

absl::StatusOr<Command> DecodeCommand(std::string_view bytes) {
  Reader r(bytes);
  Command c;
  uint8_t format = r.Byte();
  uint8_t kind = r.Byte();
  c.kind = static_cast<CommandKind>(kind & ~(kHasRun | kHasShares | kRecovers));
  c.recovers = (kind & kRecovers) != 0;
  c.shares = (kind & kHasShares) != 0;
  c.job = r.Id<JobId>();
  if ((kind & kHasRun) != 0) c.run = r.Varint();
  Decoder io(&r);
  FieldsLayout(io, c);
  if (format != kCommandFormat || !r.Done()) {
    return absl::InvalidArgumentError("a job coordinator command is malformed");
  }
  for (AttemptId& attempt : c.attempts) attempt.job = c.job;
  return c;
}

void Layout(auto& io, Is<Result> auto& x) { io(x.job, x.at, x.more); }

std::string Encode(const Result& result) { return EncodeRecord(result); }

absl::StatusOr<Result> DecodeResult(std::string_view bytes) {
  if (auto result = DecodeRecord<Result>(bytes)) return *result;
  return absl::InvalidArgumentError("a job coordinator response is malformed");
}

}  // namespace kvd::jobs
