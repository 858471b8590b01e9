// All jobs in memory. Each change is made in memory and in the group's records. Pure except for the
// reader that it is loaded from.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "mapreduce/coordinator/state/records.h"
#include "mapreduce/coordinator/state/settings.h"
#include "proto/types/record_machine.h"

namespace kvd::jobs {

// One job. It has tasks from its plan on until it is over and swept. If its output is FILES, the
// tasks of the phase that wrote them stay. A job with functions has a map stage and, unless it is
// direct, a reduce stage; a query has the stages of its graph.
struct Entry {
  std::shared_ptr<const JobSpec> spec;
  Job job;
  std::vector<Task> maps;
  std::vector<Task> reduces;
  uint32_t maps_available = 0;
  uint32_t reduces_available = 0;
  // Of a query: the tasks with an available output, for each stage.
  std::vector<uint32_t> stages_available;
  // Tasks with crashes and without an available output.
  std::set<TaskId> suspects;
  // Sums over the outputs of all tasks, for JobStatus. A counter that is 0 may be missing.
  Counters counters;

  // Null if the job has no such task.
  const Task* Find(const TaskId& task) const;
  // Whether the outputs of map tasks are the job's output.
  bool direct() const { return last_stage().phase == Phase::kMap; }
  // The tasks whose outputs are the job's.
  TaskRange last_stage() const;
  // Those of them that exist.
  std::span<const Task> outputs() const { return TasksIn(last_stage()); }
  std::span<const Task> TasksIn(const TaskRange& range) const;
  // The tasks that may start now; none in the phases kPlan and kPublish. Requires: as for phase().
  TaskRange current_stage() const;
  // Requires: the job is planned and has the task.
  TaskRange StageOf(const TaskId& task) const;
  // The stages whose outputs the task reads. Requires: as for StageOf.
  std::vector<TaskRange> SourcesOf(const TaskId& task) const;
  // The number of partitions in the task's output. Requires: as for StageOf.
  uint32_t PartitionsOf(const TaskId& task) const;
  // For each reduce task, an estimate of its input from the outputs so far.
  std::vector<uint64_t> ReduceInputBytes() const;
  // The tasks of a stage that have an available output.
  uint32_t AvailableIn(const TaskRange& stage) const;
  bool OutputsAvailable() const;
  // Whether a later step of the job may read the task's output.
  bool Needs(const TaskId& task) const;
  // The available outputs for which `is_lost` holds and that the job needs, in an order in which
  // kLost accepts them: a query's lost outputs make those of their sources needed again.
  std::vector<AttemptId> NeededAmong(
      JobId id, const std::function<bool(const AttemptId&, StoreId)>& is_lost) const;
  bool NeedsSplitters() const { return spec->order == Order::kTotal && job.reducers > 1; }
  // The present phase. Requires: the job is running, publishing or done.
  Phase phase() const;
  // Updates `suspects` after task `id` has changed. Null: the task is erased.
  void NoteSuspect(const TaskId& id, const Task* task);
  // Updates the counts of available outputs after one of task `id` has changed from `was` to `is`.
  void NoteAvailable(const TaskId& id, bool was, bool is);
};

class State {
 public:
  const Ids& ids() const { return ids_; }
  const std::map<JobId, Entry>& jobs() const { return jobs_; }
  const Settings& settings() const { return settings_; }
  // Rises with each change. Replicas may differ in it.
  uint64_t version() const { return version_; }

  // Null if there is no such job.
  const Entry* Find(JobId id) const;
  // 0 if no job has this nonce.
  JobId FindNonce(uint64_t nonce) const;
  size_t CountIn(JobState state) const;
  size_t CountOpen() const;
  // Safe points stay at or below this. kTimestampMax if nothing is pinned.
  Timestamp LowestPin() const;
  // When the oldest job was submitted that may have left something on stores. kTimestampMax if
  // there is none.
  Timestamp OldestUnclean() const;
  // Jobs that are over, swept, and older than the settings keep them. With `shares`, a full history
  // loses the jobs of the submitters that have the most.
  std::vector<JobId> Forgettable(Timestamp now, bool shares = false) const;

  void Put(const Ids& ids, RecordSink* records);
  void Insert(JobId id, const JobSpec& spec, const Job& job, RecordSink* records);
  void Put(JobId id, const Job& job, RecordSink* records);
  // Requires: the job has no available output if the stages change.
  void PutSpec(JobId id, const JobSpec& spec, RecordSink* records);
  // Adds the task if its number is the next one.
  void Put(JobId id, const TaskId& task, const Task& value, RecordSink* records);
  // Erases the tasks of the phase from number `from` on.
  void EraseTasks(JobId id, Phase phase, size_t from, RecordSink* records);
  void PutResult(JobId id, const std::string& result, RecordSink* records);
  // Requires: the job has no tasks.
  void Erase(JobId id, RecordSink* records);
  void PutSetting(std::string_view name, uint64_t value, RecordSink* records);

  // Replaces the state by that of the records as of `at`. DATA_LOSS if they are malformed.
  absl::Status Load(const RecordReader& reader, Timestamp at);

  // Fails the process if an invariant does not hold. Takes time in proportion to the tasks.
  void CheckState() const;

 private:
  bool Take(std::string_view key, std::string_view value);

  Ids ids_;
  std::map<JobId, Entry> jobs_;
  Settings settings_;
  uint64_t version_ = 1;
};

// The rows of an INLINE output, as its publisher encoded them. NOT_FOUND if there are none.
absl::StatusOr<std::string> ReadResult(const RecordReader& reader, JobId job, Timestamp now);

// Whether the slices, one after the other, are exactly the inputs, or the scans of a query.
bool Covers(const std::vector<Task>& maps, const JobSpec& spec);

}  // namespace kvd::jobs
