#include "client/lib/jobs/job_convert.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/key_range.h"

namespace kvd::client {
namespace {

using std::chrono::milliseconds;

absl::Status CheckText(std::string_view field, std::string_view text) {
  if (IsUtf8(text)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(ToAbsl(field), " is ", Printable(text), ", which is not valid UTF-8"));
}

absl::Status WriteParameters(std::string_view field, const JobCode::Parameters& parameters,
                             google::protobuf::Map<std::string, std::string>* out) {
  absl::Status status;
  for (const auto& [name, value] : parameters) {
    status.Update(CheckText(std::string(field) + ".parameters' name", name));
    status.Update(CheckText(absl::StrCat(ToAbsl(field), ".parameters[", name, "]"), value));
    (*out)[name] = value;
  }
  return status;
}

// `add` makes the field present.
template <class Add>
absl::Status WriteCode(std::string_view field, const JobCode& code, const Add& add) {
  if (code.kind == JobCode::Kind::kNone && code.parameters.empty()) return absl::OkStatus();
  v1::Code* out = add();
  if (code.kind == JobCode::Kind::kBuiltin) out->set_builtin(code.text);
  if (code.kind == JobCode::Kind::kLua) out->set_lua(code.text);
  if (code.kind == JobCode::Kind::kNative) out->set_native(code.text);
  if (code.kind == JobCode::Kind::kPipe) out->set_pipe(code.text);
  if (code.kind == JobCode::Kind::kPython) out->set_python(code.text);
  absl::Status status = CheckText(field, code.text);
  status.Update(WriteParameters(field, code.parameters, out->mutable_parameters()));
  return status;
}

JobCode FromCode(const v1::Code& message) {
  JobCode::Parameters parameters(message.parameters().begin(), message.parameters().end());
  switch (message.code_case()) {
    case v1::Code::kBuiltin: return JobCode::Builtin(message.builtin(), parameters);
    case v1::Code::kLua: return JobCode::Lua(message.lua(), parameters);
    case v1::Code::kPython: return JobCode::Python(message.python(), parameters);
    case v1::Code::kPipe: return JobCode::Pipe(message.pipe(), parameters);
    case v1::Code::kNative: return JobCode::Native(message.native(), parameters);
    case v1::Code::CODE_NOT_SET: break;
  }
  return {JobCode::Kind::kNone, "", parameters};
}

absl::Status CheckTime(const std::string& field, milliseconds time) {
  if (time.count() >= 0) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("limits.", field, " is ", time.count(), " ms, it must be at least 0"));
}

void WriteLimits(const JobLimits& limits, v1::JobLimits* out) {
  out->set_memory_bytes(limits.memory_bytes);
  out->set_cpu_ms(static_cast<uint64_t>(limits.cpu.count()));
  out->set_spill_bytes(limits.spill_bytes);
  out->set_attempts(limits.attempts);
  out->set_bad_records(limits.bad_records);
  // The longest there is stands for none.
  if (limits.deadline != milliseconds::max()) {
    out->set_deadline_ms(static_cast<uint64_t>(limits.deadline.count()));
  }
  out->set_output_bytes(limits.output_bytes);
  out->set_concurrency(limits.concurrency);
}

JobLimits FromLimits(const v1::JobLimits& message) {
  JobLimits limits;
  limits.memory_bytes = message.memory_bytes();
  limits.cpu = milliseconds(message.cpu_ms());
  limits.spill_bytes = message.spill_bytes();
  limits.attempts = message.attempts();
  limits.bad_records = message.bad_records();
  limits.deadline = milliseconds(message.deadline_ms());
  limits.output_bytes = message.output_bytes();
  limits.concurrency = message.concurrency();
  return limits;
}

JobSpec FromSpec(const v1::JobSpec& message) {
  JobSpec spec;
  spec.name = message.name();
  spec.recipe = message.recipe();
  for (const v1::JobInput& input : message.inputs()) {
    spec.inputs.push_back(input.has_range()
                              ? JobInput::Range(input.range().start(), input.range().end())
                              : JobInput::Prefix(input.prefix()));
  }
  spec.timestamp = message.timestamp();
  spec.parameters.insert(message.parameters().begin(), message.parameters().end());
  spec.map = FromCode(message.map());
  spec.combine = FromCode(message.combine());
  spec.reduce = FromCode(message.reduce());
  spec.partition = FromCode(message.partition());
  spec.aggregator = static_cast<JobAggregator>(message.aggregator());
  spec.top = message.top();
  spec.order = static_cast<JobOrder>(message.order());
  spec.reducers = message.reducers();
  if (message.standing() && message.output().kind() == v1::JobOutput::REPLACE) {
    spec.output.kind = JobOutput::Kind::kStanding;
  } else if (message.output().replace_all()) {
    spec.output.kind = JobOutput::Kind::kReplaceAll;
  } else if (message.output().kind() != v1::JobOutput::KIND_UNSPECIFIED) {
    spec.output.kind = static_cast<JobOutput::Kind>(message.output().kind() - 1);
  }
  spec.output.prefix = message.output().prefix();
  spec.limits = FromLimits(message.limits());
  spec.priority = message.priority();
  spec.slice_bytes = message.slice_bytes();
  return spec;
}

JobPhase FromPhase(const v1::JobStatus::Phase& message) {
  return {PhaseName(message.name()), message.tasks(),     message.tasks_done(),
          message.tasks_running(),   message.reruns(),    message.backups(),
          message.bytes(),           message.bytes_done()};
}

template <class Messages>
std::vector<JobParameter> FromParameters(const Messages& messages) {
  std::vector<JobParameter> parameters;
  for (const auto& it : messages) {
    parameters.push_back({it.name(), it.help(), it.required(), it.fallback()});
  }
  return parameters;
}

// The numbers of the protocol; those of kinds of output begin with 1 there.
static_assert(static_cast<int>(JobAggregator::kHll) == v1::JobSpec::HLL);
static_assert(static_cast<int>(JobAggregator::kNone) == v1::JobSpec::NO_AGGREGATOR);
static_assert(static_cast<int>(JobOrder::kTotal) == v1::JobSpec::TOTAL);
static_assert(static_cast<int>(JobOutput::Kind::kInline) + 1 == v1::JobOutput::INLINE);
static_assert(static_cast<int>(JobState::kCancelled) == v1::JobStatus::CANCELLED);

}  // namespace

std::string PhaseName(v1::JobStatus::Phase::Name name) {
  switch (name) {
    case v1::JobStatus::Phase::PLAN: return "plan";
    case v1::JobStatus::Phase::SAMPLE: return "sample";
    case v1::JobStatus::Phase::MAP: return "map";
    case v1::JobStatus::Phase::REDUCE: return "reduce";
    case v1::JobStatus::Phase::PUBLISH: return "publish";
    default: return "?";
  }
}

absl::StatusOr<v1::JobSpec> ToMessage(const JobSpec& spec) {
  v1::JobSpec out;
  absl::Status status = CheckText("name", spec.name);
  status.Update(CheckText("recipe", spec.recipe));
  out.set_name(spec.name);
  out.set_recipe(spec.recipe);
  for (const JobInput& input : spec.inputs) {
    out.add_inputs()->mutable_range()->set_start(input.start);
    out.mutable_inputs()->rbegin()->mutable_range()->set_end(input.end);
  }
  out.set_timestamp(spec.timestamp);
  status.Update(WriteParameters("spec", spec.parameters, out.mutable_parameters()));
  status.Update(WriteCode("map", spec.map, [&] { return out.mutable_map(); }));
  status.Update(WriteCode("combine", spec.combine, [&] { return out.mutable_combine(); }));
  status.Update(WriteCode("reduce", spec.reduce, [&] { return out.mutable_reduce(); }));
  status.Update(CheckTime("cpu", spec.limits.cpu));
  status.Update(CheckTime("deadline", spec.limits.deadline));
  status.Update(WriteCode("partition", spec.partition, [&] { return out.mutable_partition(); }));
  if (!status.ok()) return status;
  out.set_aggregator(static_cast<v1::JobSpec::Aggregator>(spec.aggregator));
  out.set_top(spec.top);
  out.set_order(static_cast<v1::JobSpec::Order>(spec.order));
  out.set_reducers(spec.reducers);
  out.set_standing(spec.output.kind == JobOutput::Kind::kStanding);
  bool replace_all = spec.output.kind == JobOutput::Kind::kReplaceAll;
  out.mutable_output()->set_kind(
      replace_all || out.standing()
          ? v1::JobOutput::REPLACE
          : static_cast<v1::JobOutput::Kind>(static_cast<int>(spec.output.kind) + 1));
  out.mutable_output()->set_replace_all(replace_all);
  // Only a replacement loses anything by an input that has no keys.
  out.set_allow_empty(spec.output.kind != JobOutput::Kind::kReplace && !out.standing());
  out.mutable_output()->set_prefix(spec.output.prefix);
  WriteLimits(spec.limits, out.mutable_limits());
  out.set_priority(spec.priority);
  out.set_slice_bytes(spec.slice_bytes);
  return out;
}

JobStatus FromMessage(const v1::JobStatus& message) {
  JobStatus status;
  status.id = message.job_id();
  status.spec = FromSpec(message.spec());
  status.state = static_cast<JobState>(message.state());
  status.reason = message.reason();
  status.submitted = message.submitted();
  status.started = message.started();
  status.ended = message.ended();
  status.input_timestamp = message.input_timestamp();
  for (const auto& phase : message.phases()) status.phases.push_back(FromPhase(phase));
  status.left = milliseconds(message.left_ms());
  status.counters.insert(message.counters().begin(), message.counters().end());
  status.bad_count = message.bad_count();
  for (const auto& bad : message.bad_records()) {
    status.bad_records.emplace_back(bad.key(), bad.reason());
  }
  status.input_bytes = message.input_bytes();
  status.output_records = message.output_records();
  status.output_bytes = message.output_bytes();
  return status;
}

JobDryRun FromMessage(const v1::DryRunResponse& message) {
  JobDryRun run;
  run.records = message.records();
  for (const auto& it : message.emits()) run.emits.push_back({it.record(), it.key(), it.value()});
  run.emitted = message.emitted();
  for (const auto& row : message.output()) run.output.emplace_back(row.key(), row.value());
  run.output_rows = message.output_rows();
  run.log.assign(message.log().begin(), message.log().end());
  run.counters.insert(message.counters().begin(), message.counters().end());
  run.error = message.error();
  return run;
}

JobLog FromMessage(const v1::FetchLogResponse& message) {
  JobLog log;
  for (const auto& line : message.lines()) {
    log.lines.push_back({line.millis(), line.store_id(), line.task(), line.text()});
  }
  log.missing.assign(message.missing_store_ids().begin(), message.missing_store_ids().end());
  return log;
}

JobFunctions FromMessage(const v1::ListFunctionsResponse& message) {
  JobFunctions functions;
  for (const auto& it : message.functions()) {
    functions.functions.push_back(
        {it.name(), it.help(), it.role(), FromParameters(it.parameters())});
  }
  for (const auto& it : message.recipes()) {
    functions.recipes.push_back({it.name(), it.help(), "", FromParameters(it.parameters())});
  }
  functions.native.assign(message.native().begin(), message.native().end());
  return functions;
}

std::vector<JobSetting> FromMessage(const v1::ListJobSettingsResponse& message) {
  std::vector<JobSetting> settings;
  for (const auto& it : message.settings()) {
    settings.push_back({it.name(), it.value(), it.initial(), it.min(), it.max(), it.meaning()});
  }
  return settings;
}

}  // namespace kvd::client
