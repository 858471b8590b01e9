#include "mapreduce/runner/attempt.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/files/file.h"
#include "mapreduce/dataflow/sampler.h"
#include "mapreduce/interface/bad_record.h"
#include "mapreduce/interface/exception.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::jobs {
namespace {

using mapreduce::Record;
using std::chrono::steady_clock;

// How long reads may fail before the attempt does, and the pause between two of them.
constexpr std::chrono::seconds kReadPatience{10};
constexpr std::chrono::milliseconds kReadPause{100};
constexpr std::chrono::milliseconds kTellProgress{250};

bool HasNativeCode(const JobSpec& spec) {
  return spec.map.kind == CodeKind::kNative || spec.combine.kind == CodeKind::kNative ||
         spec.reduce.kind == CodeKind::kNative || spec.partition.kind == CodeKind::kNative;
}

// Whether every attempt would fail so.
bool IsPermanent(const absl::Status& status, const JobSpec& spec) {
  if (mapreduce::IsSystemError(status)) return false;
  switch (status.code()) {
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kResourceExhausted: return true;
    // Another store may have another version of a worker program.
    case absl::StatusCode::kFailedPrecondition: return !HasNativeCode(spec);
    default: return false;
  }
}

}  // namespace

AttemptRunner::AttemptRunner(const Workshop* shop, const Assignment* assignment,
                             std::shared_ptr<Cancellation> cancellation)
    : shop_(*shop),
      assignment_(*assignment),
      cancellation_(std::move(cancellation)),
      code_(assignment->spec, assignment->limits,
            {.guests = shop->guests,
             .task = NameOf(assignment->id),
             .log = [logs = shop->logs,
                     id = assignment->id](std::string_view line) { logs->Add(id, line); },
             .cancelled = &cancellation_->flag(),
             .answer = shop->answer}),
      priority_(shop->cpu, assignment, cancellation_.get()) {}

AttemptResult AttemptRunner::Run() {
  AttemptResult result;
  result.id = assignment_.id;
  auto directory = shop_.files->Enter(assignment_.id.job);
  absl::Status status = directory.status();
  if (status.ok()) {
    directory_ = *std::move(directory);
    auto thrown = ExceptionOf([&] { status = RunTask(&result); });
    if (thrown) status = absl::InternalError(*thrown);
    shop_.files->Leave(assignment_.id.job);
  }
  if (status.ok()) {
    result.outcome = Outcome::kDone;
  } else if (!cancellation_->IsSet()) {
    Explain(status, &result);
    shop_.logs->Add(assignment_.id, absl::StrCat("failed: ", result.reason));
  }
  return result;
}

absl::Status AttemptRunner::RunTask(AttemptResult* result) {
  if (assignment_.spec->query) return RunQueryTask(result);
  if (assignment_.id.task.phase == Phase::kReduce) return RunReduceTask(result);
  return assignment_.sample_bytes != 0 ? RunSample(result) : RunMap(result);
}

void AttemptRunner::Explain(const absl::Status& status, AttemptResult* result) const {
  result->reason = std::string(status.message()).substr(0, kReasonBytesMax);
  if (!lost_.empty()) {
    result->outcome = Outcome::kFetchFailed;
    result->lost = lost_;
  } else if (auto bad = mapreduce::BadRecordOf(status)) {
    result->outcome = Outcome::kBadRecord;
    result->bad = {std::move(bad->key), std::move(bad->reason)};
  } else {
    result->outcome = Outcome::kFailed;
    result->permanent = IsPermanent(status, *assignment_.spec);
  }
}

absl::Status AttemptRunner::AddProgress(uint64_t bytes) {
  bytes_done_ += bytes;
  auto now = steady_clock::now();
  if (now - told_ >= kTellProgress) {
    told_ = now;
    shop_.progress(assignment_.id, bytes_done_);
  }
  return priority_.Pause();
}

absl::Status AttemptRunner::TakeRows(std::span<const Record> batch,
                                     const ClusterData::RowSink& sink) {
  uint64_t bytes = 0;
  for (const Record& row : batch) bytes += row.key.size() + row.value.size();
  absl::Status status = AddProgress(bytes);
  if (!status.ok()) return status;
  rows_read_ += batch.size();
  const std::vector<std::string>& skip = assignment_.skip;
  if (skip.empty()) return sink(batch);
  std::vector<Record> rest;
  std::copy_if(batch.begin(), batch.end(), std::back_inserter(rest), [&skip](const Record& row) {
    return std::find(skip.begin(), skip.end(), row.key) == skip.end();
  });
  rows_skipped_ += batch.size() - rest.size();
  return rest.empty() ? status : sink(rest);
}

absl::Status AttemptRunner::ReadSlice(const ClusterData::RowSink& sink) {
  auto read = [this](const KeyRange& left, const ClusterData::RowSink& take) {
    return shop_.data->ReadCounting(left, assignment_.at, cancellation_->flag(), take,
                                    &rows_temporary_);
  };
  return ReadResuming(assignment_.slice.range, read,
                      [&](std::span<const Record> batch) { return TakeRows(batch, sink); });
}

absl::Status AttemptRunner::ReadResuming(KeyRange left, const RangeReader& read,
                                         const ClusterData::RowSink& sink) {
  steady_clock::time_point give_up = steady_clock::now() + kReadPatience;
  while (true) {
    absl::Status taken;
    auto take = [&](std::span<const Record> batch) {
      if (batch.empty()) return taken;
      // After an error, reading goes on behind this row.
      left.start.assign(batch.back().key).push_back('\0');
      taken = sink(batch);
      give_up = steady_clock::now() + kReadPatience;
      return taken;
    };
    absl::Status status = read(left, take);
    if (!taken.ok()) return taken;
    if (status.ok()) return status;
    if (cancellation_->IsSet()) return absl::CancelledError("the attempt was cancelled");
    if (!absl::IsUnavailable(status) || steady_clock::now() >= give_up) {
      // UNAVAILABLE whatever the error is: the job did not cause it.
      return absl::UnavailableError(absl::StrCat("cannot read the input from key ",
                                                 Printable(left.start), ": ", status.message()));
    }
    cancellation_->WaitFor(kReadPause);
    if (left.Empty()) return absl::OkStatus();
  }
}

TaskOutput AttemptRunner::MakeOutput(bool sync) const {
  return {directory_,
          shop_.files->PathOf(assignment_.id),
          assignment_.partitions,
          assignment_.splitters,
          sync,
          shop_.disk_room,
          shop_.memory_max};
}

absl::Status AttemptRunner::RunMap(AttemptResult* result) {
  auto task = MapTask::Create(&code_, MakeOutput(/*sync=*/IsDirect(*assignment_.spec)));
  if (!task.ok()) return task.status();
  absl::Status status =
      ReadSlice([&task](std::span<const Record> batch) { return (*task)->Map(batch); });
  if (!status.ok()) return status;
  auto info = (*task)->Finish();
  if (!info.ok()) return info.status();
  const mapreduce::MapOutput& emitted = *(*task)->output();
  result->skipped = (*task)->skipped();
  rows_skipped_ += result->skipped.size();
  if (rows_temporary_ != 0)
    result->output.counters["kvd.map_temporary"] = static_cast<int64_t>(rows_temporary_);
  TellOutput(*info, emitted.counters(),
             {{"kvd.map_records", rows_read_ - rows_skipped_},
              {"kvd.map_bytes", bytes_done_},
              {"kvd.map_skipped", rows_skipped_},
              {"kvd.map_emitted", emitted.emitted_records()},
              {"kvd.map_emitted_bytes", emitted.emitted_bytes()},
              {"kvd.map_output", info->records},
              {"kvd.map_runs", emitted.runs()}},
             result);
  return status;
}

absl::Status AttemptRunner::RunSample(AttemptResult* result) {
  // The map task of the slice tells which records are bad.
  auto map = PassingMap::Suits(code_) ? PassingMap::Make(&code_) : code_.Map();
  if (!map.ok()) return map.status();
  mapreduce::SamplingEmitter emitter(assignment_.id.task.number, assignment_.limits.output_bytes);
  bool enough = false;
  absl::Status status = ReadSlice([&](std::span<const Record> batch) {
    absl::Status mapped = (*map)->Map(batch, &emitter);
    enough = mapped.ok() && bytes_done_ >= assignment_.sample_bytes;
    return enough ? absl::CancelledError("that is enough") : mapped;
  });
  if (enough) status = absl::OkStatus();
  if (status.ok()) status = (*map)->Finish(&emitter);
  if (!status.ok()) return status;
  for (mapreduce::SampledKey& sampled : std::move(emitter).Take()) {
    result->sample.push_back({sampled.priority, std::move(sampled.key)});
  }
  return status;
}

absl::Status AttemptRunner::RunReduceTask(AttemptResult* result) {
  auto sources = OpenSources(assignment_.sources, assignment_.id.task.number);
  if (!sources.ok()) return sources.status();
  auto reduced = RunReduce(code_, *std::move(sources), assignment_.skip, MakeOutput(/*sync=*/true));
  if (!reduced.ok()) return reduced.status();
  TellOutput(reduced->info, reduced->counters,
             {{"kvd.reduce_records", source_rows_},
              {"kvd.reduce_bytes", bytes_done_},
              {"kvd.reduce_output", reduced->info.records}},
             result);
  return absl::OkStatus();
}

void AttemptRunner::TellOutput(const mapreduce::BlockFileInfo& info,
                               const mapreduce::Counters& of_code,
                               std::initializer_list<std::pair<const char*, uint64_t>> own,
                               AttemptResult* result) const {
  Output& output = result->output;
  output.hash = {info.hash.high, info.hash.low};
  output.bytes = info.raw_bytes;
  output.records = info.records;
  output.skipped = static_cast<uint32_t>(assignment_.skip.size());
  // The job's code can't set counters of the runner.
  for (const auto& [name, value] : own) output.counters[name] = static_cast<int64_t>(value);
  for (const auto& [name, value] : of_code) {
    if (output.counters.size() == kCountersMax) break;
    if (name.rfind("kvd.", 0) != 0) output.counters.emplace(name, value);
  }
}

}  // namespace kvd::jobs
