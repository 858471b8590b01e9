#include "mapreduce/sql/executor/task.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/interface/doubt_counters.h"
#include "mapreduce/sql/executor/aggregate/final_aggregation.h"
#include "mapreduce/sql/executor/aggregate/partial_aggregation.h"
#include "mapreduce/sql/executor/broadcast_join.h"
#include "mapreduce/sql/executor/constant_rows.h"
#include "mapreduce/sql/executor/expand.h"
#include "mapreduce/sql/executor/merge_join.h"
#include "mapreduce/sql/executor/result.h"
#include "mapreduce/sql/executor/scan.h"
#include "mapreduce/sql/executor/shuffle.h"
#include "mapreduce/sql/executor/splitters.h"
#include "mapreduce/sql/executor/steps.h"
#include "mapreduce/sql/executor/unions.h"
#include "mapreduce/sql/executor/window/window_source.h"
#include "mapreduce/sql/values/datetime.h"
#include "mapreduce/sql/values/text_form.h"

namespace kvd::sql {
namespace {

// The job's status compares the rules of all tasks, and those of the compiler.
void CountZones(TaskContext* task) {
  constexpr size_t kZonesMax = 600;
  Context context = task->NewContext();
  NoteZone(task->zone, context);
  std::vector<std::string> rules = task->settings.zone_rules;
  for (const absl::TimeZone& zone : task->used_zones) rules.push_back(ZoneRules(zone));
  if (rules.size() > kZonesMax) rules.resize(kZonesMax);
  for (const std::string& zone : rules)
    task->doubts[mapreduce::DoubtCounter(mapreduce::kZoneRules, zone)] = 1;
}

}  // namespace

absl::StatusOr<TaskResult> RunTask(std::string_view program, const TaskOptions& options) {
  // Another store may have a later version, or the time zone.
  std::optional<TaskProgram> code = DecodeProgram(program, options.stage);
  if (!code) return absl::UnavailableError("this store's version cannot run the compiled query");
  std::optional<absl::TimeZone> zone = FindTimeZone(code->settings.time_zone);
  if (!zone) {
    return absl::UnavailableError(absl::StrCat("this store lacks the time zone ",
                                               code->settings.time_zone, ": install tzdata"));
  }
  const mapreduce::MapOutputOptions& output = options.output;
  mapreduce::WriteBudget disk{"spill_bytes", output.spill_bytes, output.cancelled,
                              output.disk_room};
  TaskContext task{options, code->settings, *zone, disk};
  auto sink = std::visit([&task](const auto& of) { return MakeSink(of, task); }, code->stage.sink);
  if (!sink.ok()) return sink.status();
  std::vector<std::unique_ptr<Consumer>> steps;
  Consumer* first = sink->get();
  for (auto step = code->stage.steps.rbegin(); step != code->stage.steps.rend(); ++step) {
    steps.push_back(std::visit([&](const auto& of) { return MakeStep(of, task, first); }, *step));
    first = steps.back().get();
  }
  absl::Status status =
      std::visit([&](const auto& of) { return RunSource(of, task, first); }, code->stage.source);
  if (!status.ok() && !IsSatisfied(status)) return status;
  steps.clear();
  auto info = (*sink)->Finish();
  if (!info.ok()) return info.status();
  CountZones(&task);
  return TaskResult{*std::move(info), std::move(task.skipped), std::move(task.doubts)};
}

}  // namespace kvd::sql
