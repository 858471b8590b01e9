#include "mapreduce/coordinator/state/records.h"

#include "mapreduce/coordinator/state/codec.h"

namespace kvd::jobs {

std::string RecordKey(Table table) {
  return std::string(1, kRecordPrefix) + static_cast<char>(table);
}

std::string RecordKey(Table table, JobId job) {
  std::string key = RecordKey(table);
  Writer(&key).Fixed64(job.value());
  return key;
}

std::string RecordKey(JobId job, const TaskId& task) {
  std::string key = RecordKey(Table::kTasks, job);
  Writer w(&key);
  w.Byte(static_cast<uint8_t>(task.phase));
  w.Fixed32(task.number);
  return key;
}

std::string RecordKey(std::string_view setting) {
  std::string key = RecordKey(Table::kSettings);
  key += setting;
  return key;
}

std::optional<RecordName> ParseRecordKey(std::string_view key) {
  Reader r(key);
  if (r.Byte() != kRecordPrefix) return std::nullopt;
  RecordName name;
  name.table = static_cast<Table>(r.Byte());
  switch (name.table) {
    case Table::kIds: break;
    case Table::kSettings: name.setting = r.Raw(r.rest().size()); break;
    case Table::kJobs:
    case Table::kSpecs:
    case Table::kResults: name.job = JobId(r.Fixed64()); break;
    case Table::kTasks:
      name.job = JobId(r.Fixed64());
      Decoder(&r).Enum(name.task.phase, Phase::kMap, Phase::kReduce);
      name.task.number = r.Fixed32();
      break;
    default: return std::nullopt;
  }
  if (!r.Done()) return std::nullopt;
  return name;
}

void Layout(auto& io, Is<Ids> auto& ids) { io(ids.next_job, ids.granted); }

void Layout(auto& io, Is<Job> auto& job) {
  io.Fixed64(job.nonce);
  io.Enum(job.state, JobState::kPending, JobState::kCancelled);
  io(job.reason, job.submitted, job.started, job.ended, job.pin, job.shown);
  io.Flags(job.planned, job.split, job.clean, job.has_result);
  io(job.maps, job.reducers, job.splitters, job.bad_count, job.counters, job.bad_records);
  io(job.input_bytes, job.map_bytes, job.output_records, job.output_bytes);
  io(job.repeats[0], job.repeats[1]);
  auto& standing = job.standing;
  const bool extended = standing.failures > 0 || standing.dropped_by || !job.warnings.empty();
  if (!io.Continues(standing.runs > 0 || extended)) return;
  io(standing.runs);
  io.Varint(standing.renewed);
  io.Varint(standing.current);
  io(standing.fence, standing.kept, standing.took_ms);
  if (!io.Continues(extended)) return io.Require(standing.runs > 0);
  io(standing.failures, standing.failure, standing.retry_at, standing.dropped_by, standing.dropped);
  io(job.warnings);
}

void Layout(auto& io, Is<Task> auto& task) {
  bool has_output = task.output.has_value(), crashed = !task.crashes.empty();
  io(task.slice);
  io.Flags(has_output, task.available, crashed);
  if (has_output) io.Value(task.output);
  io(task.over_upto, task.losses, task.skipped);
  if (crashed) io(task.crashes);
  io.Require(crashed == !task.crashes.empty());
}

std::string Encode(const Ids& ids) { return EncodeRecord(ids); }
std::string Encode(const Job& job) { return EncodeRecord(job); }
std::string Encode(const Task& task) { return EncodeRecord(task); }
std::string EncodeSpecRecord(const JobSpec& spec) { return EncodeRecord(spec); }

std::optional<Ids> DecodeIds(std::string_view bytes) { return DecodeRecord<Ids>(bytes); }

std::optional<Job> DecodeJob(std::string_view bytes) { return DecodeRecord<Job>(bytes); }

std::optional<Task> DecodeTask(std::string_view bytes) { return DecodeRecord<Task>(bytes); }

std::optional<JobSpec> DecodeSpecRecord(std::string_view bytes) {
  return DecodeRecord<JobSpec>(bytes);
}

std::string EncodeNumber(uint64_t number) {
  std::string out;
  Writer w(&out);
  w.Byte(kRecordFormat);
  w.Fixed64(number);
  return out;
}

std::optional<uint64_t> DecodeNumber(std::string_view bytes) {
  Reader r(bytes);
  uint8_t format = r.Byte();
  uint64_t number = r.Fixed64();
  if (format != kRecordFormat || !r.Done()) return std::nullopt;
  return number;
}

}  // namespace kvd::jobs
