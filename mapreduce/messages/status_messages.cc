// What is told of a job, and what an operator may set, to messages.
#include "mapreduce/messages/job_warnings.h"
#include "mapreduce/messages/messages.h"
#include "mapreduce/tables/input_tables.h"
#include "mapreduce/tables/output_tables.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::jobs {
namespace {

void Shorten(v1::Code* code) {
  if (code->has_lua()) code->set_lua("");
  if (code->has_python()) code->set_python("");
  if (code->has_pipe()) code->set_pipe("");
  code->clear_parameters();
}

void WriteSpec(const JobSpec& spec, bool brief, v1::JobSpec* out) {
  constexpr size_t kBriefQueryBytes = 200;
  *out = ToMessage(brief || spec.query ? spec : BindTables(spec));
  if (!brief) return;
  if (spec.query) {
    out->mutable_query()->set_text(QuerySummary(spec.query.text, kBriefQueryBytes));
    out->mutable_query()->clear_parameters();
  }
  if (out->has_map()) Shorten(out->mutable_map());
  if (out->has_combine()) Shorten(out->mutable_combine());
  if (out->has_reduce()) Shorten(out->mutable_reduce());
  if (out->has_partition()) Shorten(out->mutable_partition());
}

void WritePhase(const PhaseStatus& phase, v1::JobStatus::Phase* out) {
  out->set_name(static_cast<v1::JobStatus::Phase::Name>(phase.phase));
  out->set_tasks(phase.tasks);
  out->set_tasks_done(phase.tasks_done);
  out->set_tasks_running(phase.tasks_running);
  out->set_reruns(phase.repeats.reruns);
  out->set_backups(phase.repeats.backups);
  out->set_bytes(phase.bytes);
  out->set_bytes_done(phase.bytes_done);
}

void WriteStanding(const Job& job, v1::JobStatus::Standing* out) {
  out->set_runs(job.standing.runs);
  out->set_current(job.standing.current.value());
  out->set_slices(job.maps);
  out->set_slices_kept(job.standing.kept);
  out->set_took_ms(job.standing.took_ms);
  out->set_failure(ToUtf8(job.standing.failure));
}

// Names of counters and reasons come from the job's code: any bytes.
void WriteDetails(const Job& job, v1::JobStatus* out) {
  for (const auto& [name, value] : job.counters) (*out->mutable_counters())[ToUtf8(name)] = value;
  for (const std::string& warning : WarningsOf(job)) out->add_warnings(ToUtf8(warning));
  for (const BadRecord& bad : job.bad_records) {
    v1::JobStatus::BadRecord* record = out->add_bad_records();
    record->set_key(bad.key);
    record->set_reason(ToUtf8(bad.reason));
  }
}

static_assert(static_cast<int>(JobState::kPending) == v1::JobStatus::PENDING);
static_assert(static_cast<int>(JobState::kCancelled) == v1::JobStatus::CANCELLED);
static_assert(static_cast<int>(Phase::kPlan) == v1::JobStatus::Phase::PLAN);
static_assert(static_cast<int>(Phase::kPublish) == v1::JobStatus::Phase::PUBLISH);

}  // namespace

v1::JobStatus ToMessage(const JobStatus& status, bool brief) {
  v1::JobStatus out;
  const Job& job = status.job;
  out.set_job_id(status.id.value());
  if (status.spec != nullptr) WriteSpec(*status.spec, brief, out.mutable_spec());
  out.set_state(static_cast<v1::JobStatus::State>(job.state));
  out.set_reason(ToUtf8(status.reason));
  out.set_submitted(job.submitted.value());
  out.set_started(job.started.value());
  out.set_ended(job.ended.value());
  out.set_output_timestamp(job.shown.value());
  out.set_input_timestamp(job.pin.value());
  for (const PhaseStatus& phase : status.phases) WritePhase(phase, out.add_phases());
  out.set_left_ms(status.left_ms);
  out.set_bad_count(job.bad_count);
  out.set_input_bytes(job.input_bytes);
  out.set_output_records(job.output_records);
  out.set_output_bytes(job.output_bytes);
  if (job.standing.runs > 0) WriteStanding(job, out.mutable_standing());
  if (!brief) WriteDetails(job, &out);
  if (!brief && status.spec != nullptr) {
    for (const std::string& name : OutputColumns(*status.spec))
      out.add_output_columns(ToUtf8(name));
    for (const std::string& type : status.spec->graph.types) out.add_output_types(type);
  }
  return out;
}

v1::GetJobResponse::Attempt ToMessage(const AttemptLog::Record& record, MonotonicTime now,
                                      uint64_t now_ms) {
  auto millis = [&](MonotonicTime time) {
    return now_ms - static_cast<uint64_t>((now - time) / milliseconds(1));
  };
  v1::GetJobResponse::Attempt out;
  out.set_phase(static_cast<v1::JobStatus::Phase::Name>(record.id.task.phase));
  out.set_task(record.id.task.number);
  out.set_store_id(record.store.value());
  out.set_start_ms(millis(record.start));
  out.set_end_ms(record.state == JobState::kRunning ? now_ms : millis(record.end));
  out.set_state(static_cast<v1::JobStatus::State>(record.state));
  out.set_retry(record.retry);
  out.set_speculative(record.speculative);
  out.set_error(ToUtf8(record.error));
  return out;
}

v1::ListJobSettingsResponse ToMessage(const Settings& settings) {
  v1::ListJobSettingsResponse out;
  for (const auto& info : kSettings) {
    v1::ListJobSettingsResponse::Setting* setting = out.add_settings();
    setting->set_name(std::string(info.name));
    setting->set_value(settings[info.setting]);
    setting->set_initial(info.initial);
    setting->set_min(info.min);
    setting->set_max(info.max);
    setting->set_meaning(std::string(info.meaning));
  }
  return out;
}

}  // namespace kvd::jobs
