// An attempt of a task of an SQL query.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/coordinator/state/stages.h"
#include "mapreduce/runner/attempt.h"
#include "mapreduce/sql/executor/task.h"
#include "proto/collection/keys.h"

namespace kvd::jobs {
namespace {

std::vector<Source> SourcesInStage(const Assignment& assignment, uint32_t stage) {
  TaskRange tasks = TasksOfStage(assignment.spec->graph, stage);
  std::vector<Source> sources;
  std::copy_if(assignment.sources.begin(), assignment.sources.end(), std::back_inserter(sources),
               [&tasks](const Source& source) { return tasks.Contains(source.task()); });
  return sources;
}

bool ListsStage(const std::vector<uint32_t>& stages, uint32_t stage) {
  return std::find(stages.begin(), stages.end(), stage) != stages.end();
}

}  // namespace

absl::Status AttemptRunner::ReadByIndex(const std::string& collection,
                                        const std::vector<KeyRange>& entries,
                                        const ClusterData::RowSink& sink) {
  using Rows = std::span<const mapreduce::Record>;
  const collections::Keys keys(collection);
  const KeyRange& slice = assignment_.slice.range;
  std::vector<std::string> records;
  auto read_entries = [this](const KeyRange& left, const ClusterData::RowSink& take) {
    return shop_.data->Read(left, assignment_.at, cancellation_->flag(), take);
  };
  auto collect = [&](Rows batch) {
    for (const mapreduce::Record& entry : batch) {
      std::string key = keys.Record(collections::IdInEntry(entry.value));
      if (slice.Contains(key)) records.push_back(std::move(key));
    }
    return AddProgress(0);
  };
  for (const KeyRange& range : entries) {
    // The user's permissions were checked only for the job's inputs.
    if (std::ranges::none_of(assignment_.spec->inputs,
                             [&range](const KeyRange& input) { return input.Contains(range); }))
      return absl::InvalidArgumentError("the index entries are not among the job's inputs");
    if (absl::Status read = ReadResuming(range, read_entries, collect); !read.ok()) return read;
  }
  // The rows have the order of a scan. A record whose predecessor has expired may have two entries.
  std::ranges::sort(records);
  records.erase(std::unique(records.begin(), records.end()), records.end());
  auto read_records = [&](const KeyRange& left, const ClusterData::RowSink& take) {
    return shop_.data->ReadKeys({std::ranges::lower_bound(records, left.start), records.end()},
                                assignment_.at, cancellation_->flag(), take);
  };
  return ReadResuming(slice, read_records, [&](Rows batch) { return TakeRows(batch, sink); });
}

absl::Status AttemptRunner::RunQueryTask(AttemptResult* result) {
  const Graph& graph = assignment_.spec->graph;
  const TaskId& task = assignment_.id.task;
  std::optional<uint32_t> number = StageOfTask(graph, task);
  if (!number) return absl::InvalidArgumentError("the query has no " + ToString(task));
  const Stage& stage = graph.stages[*number];

  sql::TaskOptions options;
  options.stage = *number;
  options.task = task.number - TasksOfStage(graph, *number).first;
  options.scan = [&](const sql::RecordSink& sink) {
    // The slice of a reduce task is the whole key space, which the user may have no permission for.
    return stage.scan ? ReadSlice(sink) : absl::InvalidArgumentError("the stage does not scan");
  };
  options.look_up = std::bind_front(&AttemptRunner::ReadByIndex, this);
  options.open = [&](uint32_t source) -> absl::StatusOr<Sources> {
    bool broadcast = ListsStage(stage.broadcasts, source);
    if (!broadcast && !ListsStage(stage.inputs, source))
      return absl::InvalidArgumentError(absl::StrCat("the stage does not read stage ", source));
    return OpenSources(SourcesInStage(assignment_, source), broadcast ? 0 : options.task);
  };
  options.pause = [this] { return AddProgress(0); };
  bool is_last = *number + 1 == graph.stages.size();
  options.output = OutputOptionsOf(code_, MakeOutput(/*sync=*/is_last));
  options.output.partitions = assignment_.partitions;
  options.bad_records = assignment_.limits.bad_records;

  auto done = sql::RunTask(graph.program, options);
  if (!done.ok()) return done.status();
  for (mapreduce::BadRecordPayload& bad : done->skipped)
    result->skipped.push_back({std::move(bad.key), bad.reason.substr(0, kReasonBytesMax)});
  rows_skipped_ += result->skipped.size();
  if (stage.scan) {
    TellOutput(done->info, {},
               {{"kvd.map_records", rows_read_ - rows_skipped_},
                {"kvd.map_bytes", bytes_done_ - source_bytes_},
                {"kvd.map_skipped", rows_skipped_},
                {"kvd.map_output", done->info.records}},
               result);
  } else {
    TellOutput(done->info, {},
               {{"kvd.reduce_records", source_rows_},
                {"kvd.reduce_bytes", source_bytes_},
                {"kvd.reduce_output", done->info.records}},
               result);
  }
  result->output.counters.merge(done->doubts);
  return absl::OkStatus();
}

}  // namespace kvd::jobs
