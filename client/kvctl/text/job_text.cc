#include "client/kvctl/text/job_text.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/sql_text.h"
#include "client/lib/jobs/job_convert.h"
#include "mapreduce/interface/doubt_counters.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/timestamp.h"

namespace kvd::kvctl {
namespace {

using Phase = v1::JobStatus::Phase;
using Rows = std::vector<std::vector<std::string>>;
using Fields = std::vector<std::pair<std::string, std::string>>;

int Percent(const Phase& phase) {
  if (phase.tasks() != 0 && phase.tasks_done() >= phase.tasks()) return 100;
  if (phase.bytes() == 0) return 0;
  double share = static_cast<double>(phase.bytes_done()) / static_cast<double>(phase.bytes());
  // What is not done does not look it.
  return std::min(99, static_cast<int>(100 * share));
}

uint64_t MillisBetween(uint64_t from, uint64_t to) {
  if (from == 0 || to <= from) return 0;
  return MillisOf(Timestamp(to)) - MillisOf(Timestamp(from));
}

std::string InputText(const v1::JobInput& input) {
  if (!input.has_range()) return absl::StrCat("prefix:", Escape(input.prefix()));
  return absl::StrCat("range:", Escape(input.range().start()), "..", Escape(input.range().end()));
}

std::string OutputText(const v1::JobOutput& output) {
  switch (output.kind()) {
    case v1::JobOutput::REPLACE: return absl::StrCat("prefix:", Escape(output.prefix()));
    case v1::JobOutput::MERGE: return absl::StrCat("prefix:", Escape(output.prefix()), ", merged");
    case v1::JobOutput::JSON_LINES: return "json";
    case v1::JobOutput::CSV: return "csv";
    default: return "inline";
  }
}

std::string StateText(const v1::JobStatus& job) {
  if (!job.standing().failure().empty() && job.state() == v1::JobStatus::PENDING) return "retrying";
  if (job.has_standing() && job.state() == v1::JobStatus::PENDING) return "standing";
  return StateName(job.state());
}

std::string CodeText(const v1::Code& code) {
  std::string out = code.has_builtin()  ? "builtin:" + Escape(code.builtin())
                    : code.has_native() ? "native:" + Escape(code.native())
                    : code.has_pipe()   ? "pipe:" + Escape(code.pipe())
                    : code.has_python() ? absl::StrCat("python, ", code.python().size(), " B")
                                        : absl::StrCat("lua, ", code.lua().size(), " B");
  std::map<std::string, std::string> sorted(code.parameters().begin(), code.parameters().end());
  for (const auto& [name, value] : sorted) {
    absl::StrAppend(&out, " ", Escape(name), "=", Escape(value));
  }
  return out;
}

void AddCode(const v1::JobSpec& spec, Fields* fields) {
  if (spec.has_map()) fields->emplace_back("map", CodeText(spec.map()));
  if (spec.has_combine()) fields->emplace_back("combine", CodeText(spec.combine()));
  if (spec.has_reduce()) fields->emplace_back("reduce", CodeText(spec.reduce()));
  if (spec.has_partition()) fields->emplace_back("partition", CodeText(spec.partition()));
  if (spec.aggregator() != v1::JobSpec::NO_AGGREGATOR &&
      spec.aggregator() != v1::JobSpec::AGGREGATOR_UNSPECIFIED) {
    fields->emplace_back("aggregator", v1::JobSpec::Aggregator_Name(spec.aggregator()));
  }
}

void AddQuery(const v1::JobStatus& job, Fields* fields) {
  const v1::Query& query = job.spec().query();
  const char* label = "sql";
  for (absl::string_view line :
       absl::StrSplit(query.text(), absl::ByAnyChar("\r\n"), absl::SkipWhitespace()))
    fields->emplace_back(std::exchange(label, ""), EscapeControls(std::string(line)));
  for (int i = 0; i < query.parameters_size(); ++i) {
    const v1::Query::Parameter& value = query.parameters(i);
    fields->emplace_back(absl::StrCat("$", i + 1),
                         value.has_text() ? absl::StrCat("'", Escape(value.text()), "'") : "NULL");
  }
  if (!query.time_zone().empty()) fields->emplace_back("time zone", Escape(query.time_zone()));
  std::string columns;
  for (int i = 0; i < std::min(job.output_columns_size(), job.output_types_size()); ++i)
    absl::StrAppend(&columns, i > 0 ? ", " : "", job.output_columns(i), " ", job.output_types(i));
  if (!columns.empty()) fields->emplace_back("columns", Escape(columns));
}

void AddShape(const v1::JobSpec& spec, Fields* fields) {
  if (spec.order() == v1::JobSpec::TOTAL) fields->emplace_back("order", "total");
  if (spec.order() == v1::JobSpec::WITHIN_PARTITION) fields->emplace_back("order", "partition");
  auto add = [fields](const char* name, uint64_t value) {
    if (value != 0) fields->emplace_back(name, std::to_string(value));
  };
  add("reducers", spec.reducers());
  add("priority", spec.priority());
  if (spec.slice_bytes() != 0) fields->emplace_back("slices", HumanBytes(spec.slice_bytes()));
}

void AddLimits(const v1::JobLimits& limits, Fields* fields) {
  std::vector<std::string> out;
  auto add = [&out](const char* name, uint64_t value, const std::string& text) {
    if (value != 0) out.push_back(absl::StrCat(name, " ", text));
  };
  add("memory", limits.memory_bytes(), HumanBytes(limits.memory_bytes()));
  add("CPU", limits.cpu_ms(), DurationText(limits.cpu_ms()));
  add("spill", limits.spill_bytes(), HumanBytes(limits.spill_bytes()));
  add("emitted", limits.output_bytes(), HumanBytes(limits.output_bytes()));
  add("attempts", limits.attempts(), std::to_string(limits.attempts()));
  add("bad records", limits.bad_records(), std::to_string(limits.bad_records()));
  add("deadline", limits.deadline_ms(), DurationText(limits.deadline_ms()));
  add("at a time", limits.concurrency(), std::to_string(limits.concurrency()));
  if (!out.empty()) fields->emplace_back("limits", absl::StrJoin(out, ", "));
}

int64_t CounterOf(const v1::JobStatus& job, const std::string& name, uint64_t otherwise) {
  auto it = job.counters().find(name);
  return it == job.counters().end() ? static_cast<int64_t>(otherwise) : it->second;
}

std::string PhasesText(const v1::JobStatus& job) {
  if (job.phases().empty()) return "";
  Rows rows = {{"PHASE", "DONE", "BYTES", "OF", "TASKS", "OF", "RUN", "AGAIN", "BACKUPS"}};
  for (const Phase& phase : job.phases()) {
    rows.push_back({client::PhaseName(phase.name()), absl::StrCat(Percent(phase), " %"),
                    HumanBytes(phase.bytes_done()), HumanBytes(phase.bytes()),
                    std::to_string(phase.tasks_done()), std::to_string(phase.tasks()),
                    std::to_string(phase.tasks_running()), std::to_string(phase.reruns()),
                    std::to_string(phase.backups())});
  }
  return "\n" + Table(rows);
}

// The counters of the forms of keys only serve a warning.
std::map<std::string, int64_t> ShownCounters(const v1::JobStatus& job) {
  std::map<std::string, int64_t> counters(job.counters().begin(), job.counters().end());
  std::erase_if(counters,
                [](const auto& one) { return one.first.starts_with(mapreduce::kKeyScales); });
  return counters;
}

std::string CountersText(const v1::JobStatus& job) {
  const std::map<std::string, int64_t> sorted = ShownCounters(job);
  if (sorted.empty()) return "";
  Rows rows = {{"COUNTER", "VALUE"}};
  for (const auto& [name, value] : sorted) rows.push_back({Escape(name), std::to_string(value)});
  return "\n" + Table(rows);
}

std::string BadRecordsText(const v1::JobStatus& job) {
  if (job.bad_records().empty()) return "";
  Rows rows = {{"SKIPPED RECORD", "WHY"}};
  for (const auto& bad : job.bad_records())
    rows.push_back({Escape(bad.key()), Escape(bad.reason())});
  return "\n" + Table(rows);
}

// The phase that it is in: the first that is not done.
const Phase* Present(const v1::JobStatus& job) {
  for (const Phase& phase : job.phases()) {
    if (Percent(phase) < 100) return &phase;
  }
  return nullptr;
}

std::string Headline(const v1::JobStatus& job) {
  std::string out =
      absl::StrCat("job ", job.job_id(), " ", Escape(job.spec().name()), ": ", StateText(job));
  if (job.left_ms() != 0) absl::StrAppend(&out, ", about ", DurationText(job.left_ms()), " left");
  if (!job.reason().empty()) absl::StrAppend(&out, ": ", Escape(job.reason()));
  return out;
}

std::string TasksText(const Phase& phase) {
  std::string out = absl::StrCat(phase.tasks_done(), " of ", phase.tasks(), " tasks");
  if (phase.tasks_running() != 0) absl::StrAppend(&out, ", ", phase.tasks_running(), " running");
  if (phase.reruns() != 0) absl::StrAppend(&out, ", ", phase.reruns(), " run again");
  return out;
}

}  // namespace

std::string StateName(v1::JobStatus::State state) {
  switch (state) {
    case v1::JobStatus::PENDING: return "pending";
    case v1::JobStatus::RUNNING: return "running";
    case v1::JobStatus::PUBLISHING: return "publishing";
    case v1::JobStatus::DONE: return "done";
    case v1::JobStatus::FAILED: return "failed";
    case v1::JobStatus::CANCELLED: return "cancelled";
    default: return "?";
  }
}

std::string JobsText(const v1::ListJobsResponse& jobs) {
  Rows rows = {{"JOB", "NAME", "STATE", "PHASE", "SUBMITTED", "TOOK", "RECORDS", "OUTPUT", "WHY"}};
  for (const v1::JobStatus& job : jobs.jobs()) {
    const Phase* present = job.state() == v1::JobStatus::RUNNING ? Present(job) : nullptr;
    rows.push_back(
        {std::to_string(job.job_id()), Escape(job.spec().name()), StateText(job),
         present == nullptr
             ? "-"
             : absl::StrCat(client::PhaseName(present->name()), " ", Percent(*present), " %"),
         TimeToSecond(job.submitted()),
         job.ended() == 0 ? "-" : DurationText(MillisBetween(job.started(), job.ended())),
         std::to_string(job.output_records()), OutputText(job.spec().output()),
         Escape(job.reason())});
  }
  return Table(rows);
}

std::string JobText(const v1::JobStatus& job) {
  const v1::JobSpec& spec = job.spec();
  Fields fields = {{"job", std::to_string(job.job_id())},
                   {"name", Escape(spec.name())},
                   {"state", StateText(job)}};
  if (!job.reason().empty()) fields.emplace_back("why", Escape(job.reason()));
  for (const std::string& warning : job.warnings())
    fields.emplace_back("warning", EscapeControls(warning));
  for (const v1::JobInput& input : spec.inputs()) fields.emplace_back("input", InputText(input));
  spec.has_query() ? AddQuery(job, &fields) : AddCode(spec, &fields);
  AddShape(spec, &fields);
  AddLimits(spec.limits(), &fields);
  fields.emplace_back("output", OutputText(spec.output()));
  fields.emplace_back("submitted", TimeToSecond(job.submitted()));
  if (job.ended() != 0) {
    // One that was cancelled may never have begun.
    uint64_t begun = job.started() == 0 ? job.ended() : job.started();
    fields.emplace_back("took", absl::StrCat(DurationText(MillisBetween(begun, job.ended())),
                                             ", after waiting for ",
                                             DurationText(MillisBetween(job.submitted(), begun))));
  }
  if (job.has_standing()) {
    const auto& standing = job.standing();
    fields.emplace_back("up to date", "as of " + TimeToSecond(standing.current()));
    fields.emplace_back(
        "runs", absl::StrCat(standing.runs(), "; the last took ", DurationText(standing.took_ms()),
                             " for ", standing.slices() - standing.slices_kept(), " of ",
                             standing.slices(), " input splits"));
  }
  if (job.left_ms() != 0) fields.emplace_back("left", "about " + DurationText(job.left_ms()));
  if (job.input_timestamp() != 0) {
    fields.emplace_back("read at", std::to_string(job.input_timestamp()));
  }
  if (job.state() == v1::JobStatus::DONE) {
    // What the job counted; the size of its input is an estimate.
    fields.emplace_back(
        "read",
        HumanBytes(static_cast<uint64_t>(CounterOf(job, "kvd.map_bytes", job.input_bytes()))));
    fields.emplace_back(
        "wrote", absl::StrCat(job.output_records(), " records, ", HumanBytes(job.output_bytes())));
  }
  if (job.bad_count() != 0) {
    fields.emplace_back(
        "skipped",
        absl::StrCat(job.bad_count(), job.bad_count() == 1 ? " bad record" : " bad records"));
  }
  return absl::StrCat(Record(fields), PhasesText(job), CountersText(job), BadRecordsText(job));
}

std::string JobSummary(const v1::JobStatus& job) {
  if (job.state() == v1::JobStatus::FAILED || job.state() == v1::JobStatus::CANCELLED) {
    return absl::StrCat("job ", job.job_id(), " ", Escape(job.spec().name()), ": ", StateText(job),
                        job.reason().empty() ? "" : ": ", Escape(job.reason()), "\n");
  }
  uint64_t millis =
      job.has_standing() ? job.standing().took_ms() : MillisBetween(job.started(), job.ended());
  std::string out = absl::StrCat(
      "job ", job.job_id(), " ", Escape(job.spec().name()), ": ", StateText(job), ", ",
      CounterOf(job, "kvd.map_records", 0), " records in, ",
      // The status of a continuous job does not count its output.
      job.has_standing() ? "" : absl::StrCat(job.output_records(), " out, "), DurationText(millis));
  if (job.bad_count() != 0) {
    absl::StrAppend(&out, "; skipped ", job.bad_count(),
                    job.bad_count() == 1 ? " bad record" : " bad records", " (kvctl job show ",
                    job.job_id(), ")");
  }
  for (const auto& [name, value] : ShownCounters(job)) {
    // The others count rows with nulls or without a field, which the user may not expect.
    bool routine = name.starts_with("kvd.") || name.starts_with("rows with ");
    if (value != 0 && !routine) absl::StrAppend(&out, "; ", Escape(name), ": ", value);
  }
  if (!job.reason().empty()) absl::StrAppend(&out, "; ", Escape(job.reason()));
  return out + "\n";
}

std::string SqlSummary(const v1::JobStatus& job) {
  if (job.has_standing()) return "";
  return absl::StrFormat("job %d: %d %s, %.3f s\n", job.job_id(), job.output_records(),
                         job.output_records() == 1 ? "row" : "rows",
                         static_cast<double>(MillisBetween(job.submitted(), job.ended())) / 1'000);
}

std::string SkippedText(const v1::JobStatus& job) {
  if (job.bad_count() == 0) return "";
  std::string out = absl::StrCat("skipped ", job.bad_count(),
                                 job.bad_count() == 1 ? " bad record" : " bad records",
                                 " (kvctl job show ", job.job_id(), ")");
  if (!job.bad_records().empty()) {
    absl::StrAppend(&out, "; key ", Escape(job.bad_records(0).key()), ": ",
                    EscapeControls(job.bad_records(0).reason()));
  }
  return out + "\n";
}

std::string DurationText(uint64_t millis) {
  if (millis < 10'000) return absl::StrFormat("%.1f s", static_cast<double>(millis) / 1'000);
  return absl::FormatDuration(absl::Seconds((millis + 500) / 1'000));
}

std::string DoubtsText(const v1::JobStatus& job) {
  std::string out;
  for (const std::string& warning : job.warnings())
    absl::StrAppend(&out, "kvctl: warning: ", EscapeControls(warning), "\n");
  return out;
}

std::string WarningsText(const v1::JobStatus& job) {
  if (job.state() != v1::JobStatus::DONE && !job.has_standing()) return "";
  int64_t records = CounterOf(job, "kvd.map_records", 0);
  int64_t without_field = CounterOf(job, "rows_without_field", 0);
  std::string out;
  // An SQL statement may need no input.
  if (records == 0 && !job.spec().has_query()) {
    out = "no record was read: the input is empty";
    if (job.spec().output().kind() == v1::JobOutput::REPLACE)  // with --allow-empty
      absl::StrAppend(&out, ", and the keys under ", Escape(job.spec().output().prefix()),
                      " were deleted");
    out += "\n";
  } else if (records != 0 && without_field == records) {
    out = "no row has the field: see -p format, in kvctl job functions NAME\n";
  }
  int64_t temporary = CounterOf(job, "kvd.map_temporary", 0);
  auto kind = job.spec().output().kind();
  if (temporary != 0 && (kind == v1::JobOutput::REPLACE || kind == v1::JobOutput::MERGE)) {
    absl::StrAppend(&out, temporary, " input keys have a TTL or a lease, but the output under ",
                    Escape(job.spec().output().prefix()), " is permanent\n");
  }
  return out;
}

std::vector<std::string> ProgressLines(const v1::JobStatus& job, size_t width) {
  constexpr int kBar = 20;
  std::vector<std::string> lines = {CutUtf8(Headline(job), width)};
  for (const Phase& phase : job.phases()) {
    int percent = Percent(phase);
    auto full = static_cast<size_t>(percent * kBar / 100);
    std::string bar = std::string(full, '#') + std::string(kBar - full, '.');
    lines.push_back(
        CutUtf8(absl::StrFormat("%-8s[%s] %3d %%  %s of %s, %s", client::PhaseName(phase.name()),
                                bar, percent, HumanBytes(phase.bytes_done()),
                                HumanBytes(phase.bytes()), TasksText(phase)),
                width));
  }
  return lines;
}

std::string ProgressLine(const v1::JobStatus& job) {
  const Phase* present = Present(job);
  if (present == nullptr || job.state() != v1::JobStatus::RUNNING) return Headline(job);
  return absl::StrCat(Headline(job), "; ", client::PhaseName(present->name()), " ",
                      Percent(*present), " %, ", TasksText(*present));
}

}  // namespace kvd::kvctl
