#include "mapreduce/coordinator/state/state.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::jobs {
namespace {

// A client may still be reading a query's files. A failed continuous job is the only record that
// its output is stale. The undo of a DROP needs the definition of the view.
bool OutlastsHistory(const Entry& entry, Timestamp now) {
  constexpr uint64_t kResultFilesMs = 3'600'000;
  constexpr uint64_t kDroppedViewMs = 24 * kResultFilesMs;
  if (entry.job.standing.dropped_by)
    return MillisOf(now) <= MillisOf(entry.job.ended) + kDroppedViewMs;
  if (entry.job.state == JobState::kFailed) return entry.job.standing.runs > 0;
  return entry.job.state == JobState::kDone && entry.spec->query && entry.spec->output.IsFiles() &&
         MillisOf(now) <= MillisOf(entry.job.ended) + kResultFilesMs;
}

// Reorders `ended`, which is sorted by age: jobs with more later jobs of their submitter go first.
void SortBySurplus(const std::map<JobId, Entry>& jobs, std::vector<JobId>* ended) {
  std::map<std::string_view, size_t> counts;
  std::map<JobId, size_t> later;
  for (auto it = ended->rbegin(); it != ended->rend(); ++it)
    later[*it] = counts[jobs.at(*it).spec->submitter]++;
  std::stable_sort(ended->begin(), ended->end(),
                   [&later](JobId a, JobId b) { return later[a] > later[b]; });
}

}  // namespace

const Entry* State::Find(JobId id) const {
  auto it = jobs_.find(id);
  return it == jobs_.end() ? nullptr : &it->second;
}

JobId State::FindNonce(uint64_t nonce) const {
  for (const auto& [id, entry] : jobs_) {
    if (entry.job.nonce == nonce) return id;
  }
  return JobId();
}

size_t State::CountIn(JobState state) const {
  return static_cast<size_t>(std::count_if(jobs_.begin(), jobs_.end(), [state](const auto& item) {
    return item.second.job.state == state;
  }));
}

size_t State::CountOpen() const {
  return CountIn(JobState::kPending) + CountIn(JobState::kRunning) + CountIn(JobState::kPublishing);
}

Timestamp State::OldestUnclean() const {
  Timestamp oldest = kTimestampMax;
  for (const auto& [id, entry] : jobs_) {
    if (!entry.job.clean) oldest = std::min(oldest, entry.job.run_submitted());
  }
  return oldest;
}

Timestamp State::LowestPin() const {
  Timestamp lowest = kTimestampMax;
  for (const auto& [id, entry] : jobs_) {
    const Job& job = entry.job;
    // A job that is being published reads its input no more, unless it is a standing one.
    bool reads = !IsOver(job.state) && (job.state != JobState::kPublishing || entry.spec->standing);
    if (job.pin && reads) lowest = std::min(lowest, job.pin);
  }
  return lowest;
}

std::vector<JobId> State::Forgettable(Timestamp now, bool shares) const {
  std::vector<JobId> ended;
  for (const auto& [id, entry] : jobs_) {
    if (entry.job.clean) ended.push_back(id);
  }
  // Queries can fill the history within seconds. Replicas of earlier versions forget jobs in the
  // order of their IDs, but exist only in a cluster that has no query.
  bool has_queries = std::any_of(jobs_.begin(), jobs_.end(),
                                 [](const auto& item) { return bool{item.second.spec->query}; });
  if (has_queries) {
    std::stable_sort(ended.begin(), ended.end(), [this](JobId a, JobId b) {
      return jobs_.at(a).job.ended < jobs_.at(b).job.ended;
    });
  }
  uint64_t kept = settings_[Setting::kHistoryJobs];
  size_t too_many = ended.size() > kept ? ended.size() - kept : 0;
  if (shares && too_many > 0) SortBySurplus(jobs_, &ended);
  uint64_t age_max = settings_[Setting::kHistorySeconds] * 1'000;
  std::vector<JobId> out;
  for (size_t i = 0; i < ended.size(); ++i) {
    const Entry& entry = jobs_.at(ended[i]);
    bool old = MillisOf(entry.job.ended) + age_max < MillisOf(now);
    if ((i < too_many && !(has_queries && OutlastsHistory(entry, now))) || old)
      out.push_back(ended[i]);
  }
  return out;
}

void State::Put(const Ids& ids, RecordSink* records) {
  ++version_;
  ids_ = ids;
  records->Put(RecordKey(Table::kIds), Encode(ids));
}

void State::Insert(JobId id, const JobSpec& spec, const Job& job, RecordSink* records) {
  KVD_CHECK(jobs_.count(id) == 0);
  PutSpec(id, spec, records);
  Put(id, job, records);
}

void State::PutSpec(JobId id, const JobSpec& spec, RecordSink* records) {
  ++version_;
  Entry& entry = jobs_[id];
  entry.spec = std::make_shared<const JobSpec>(spec);
  entry.stages_available.resize(spec.graph.stages.size());
  records->Put(RecordKey(Table::kSpecs, id), EncodeSpecRecord(spec));
}

void State::Put(JobId id, const Job& job, RecordSink* records) {
  ++version_;
  jobs_.at(id).job = job;
  records->Put(RecordKey(Table::kJobs, id), Encode(job));
}

void State::Put(JobId id, const TaskId& task, const Task& value, RecordSink* records) {
  ++version_;
  Entry& entry = jobs_.at(id);
  std::vector<Task>& tasks = task.phase == Phase::kReduce ? entry.reduces : entry.maps;
  KVD_CHECK(task.number <= tasks.size());
  if (task.number == tasks.size()) tasks.emplace_back();
  Task& known = tasks[task.number];
  entry.NoteAvailable(task, known.available, value.available);
  if (known.output != value.output) {
    if (known.output) SubtractCounters(known.output->counters, &entry.counters);
    if (value.output) AddCounters(value.output->counters, &entry.counters);
  }
  known = value;
  entry.NoteSuspect(task, &known);
  records->Put(RecordKey(id, task), Encode(value));
}

void State::EraseTasks(JobId id, Phase phase, size_t from, RecordSink* records) {
  ++version_;
  Entry& entry = jobs_.at(id);
  std::vector<Task>& tasks = phase == Phase::kReduce ? entry.reduces : entry.maps;
  for (; tasks.size() > from; tasks.pop_back()) {
    if (tasks.back().output) SubtractCounters(tasks.back().output->counters, &entry.counters);
    TaskId last{phase, static_cast<uint32_t>(tasks.size() - 1)};
    entry.NoteAvailable(last, tasks.back().available, false);
    entry.NoteSuspect(last, nullptr);
    records->Delete(RecordKey(id, last));
  }
}

void State::PutResult(JobId id, const std::string& result, RecordSink* records) {
  ++version_;
  records->Put(RecordKey(Table::kResults, id), result);
}

void State::Erase(JobId id, RecordSink* records) {
  ++version_;
  const Entry& entry = jobs_.at(id);
  KVD_CHECK(entry.maps.empty() && entry.reduces.empty());
  records->Delete(RecordKey(Table::kJobs, id));
  records->Delete(RecordKey(Table::kSpecs, id));
  if (entry.job.has_result) records->Delete(RecordKey(Table::kResults, id));
  jobs_.erase(id);
}

void State::PutSetting(std::string_view name, uint64_t value, RecordSink* records) {
  ++version_;
  settings_.Set(name, value);
  records->Put(RecordKey(name), EncodeNumber(value));
}

// Records come in the order of their keys: first a job, then its spec, then its tasks.
bool State::Take(std::string_view key, std::string_view value) {
  auto name = ParseRecordKey(key);
  if (!name) return false;
  if (name->table == Table::kJobs) {
    auto job = DecodeJob(value);
    if (job) jobs_[name->job].job = *std::move(job);
    return job.has_value();
  }
  if (name->table == Table::kIds) {
    auto ids = DecodeIds(value);
    if (ids) ids_ = *ids;
    return ids.has_value();
  }
  if (name->table == Table::kSettings) {
    auto number = DecodeNumber(value);
    // A setting of a later version is ignored.
    if (number && Settings::Check(name->setting, *number).ok()) {
      settings_.Set(name->setting, *number);
    }
    return number.has_value();
  }
  auto it = jobs_.find(name->job);
  if (it == jobs_.end()) return false;
  Entry& entry = it->second;
  if (name->table == Table::kResults) return entry.job.has_result;
  if (name->table == Table::kSpecs) {
    auto spec = DecodeSpecRecord(value);
    if (!spec) return false;
    entry.stages_available.resize(spec->graph.stages.size());
    entry.spec = std::make_shared<const JobSpec>(*std::move(spec));
    return true;
  }
  std::vector<Task>& tasks = name->task.phase == Phase::kReduce ? entry.reduces : entry.maps;
  auto task = DecodeTask(value);
  if (!task || entry.spec == nullptr || name->task.number != tasks.size()) return false;
  entry.NoteAvailable(name->task, false, task->available);
  if (task->output) AddCounters(task->output->counters, &entry.counters);
  tasks.push_back(*std::move(task));
  entry.NoteSuspect(name->task, &tasks.back());
  return true;
}

absl::Status State::Load(const RecordReader& reader, Timestamp at) {
  // A caller that remembers version() must see that the state is another one.
  uint64_t version = version_ + 1;
  *this = State();
  version_ = version;
  std::string prefix(1, kRecordPrefix);
  std::string bad;
  auto take = [&](const std::string& key, std::string_view value) {
    if (!Take(key, value)) bad = key;
    return bad.empty();
  };
  absl::Status scanned = reader.ScanRecords({prefix, PrefixEnd(prefix)}, at, take);
  if (!scanned.ok()) return scanned;
  for (const auto& [id, entry] : jobs_) {
    if (entry.spec == nullptr) bad = RecordKey(Table::kJobs, id);
  }
  if (bad.empty()) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("the job record ", Printable(bad), " is malformed"));
}

absl::StatusOr<std::string> ReadResult(const RecordReader& reader, JobId job, Timestamp now) {
  auto found = reader.GetRecord(RecordKey(Table::kResults, job), now);
  if (!found.ok()) return found.status();
  if (!found->has_value()) {
    return absl::NotFoundError(absl::StrCat("job ", job.value(), " has no inline result"));
  }
  return **std::move(found);
}

}  // namespace kvd::jobs
