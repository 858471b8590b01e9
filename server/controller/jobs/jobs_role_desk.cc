// What stores and people ask the jobs' coordinator.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "mapreduce/coordinator/protocol_codec.h"
#include "mapreduce/coordinator/view_states.h"
#include "mapreduce/messages/messages.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/foundation/names/user_names.h"
#include "proto/types/error.h"
#include "server/cluster/jobs/job_store.h"
#include "server/cluster/routing/record_read.h"
#include "server/controller/jobs/jobs_role.h"

namespace kvd::node {
namespace {

using Case = wire::StoreRequest;

constexpr uint32_t kListedUsually = 100;
constexpr uint32_t kListedMax = 1'000;
constexpr Duration kJobWaitMax = std::chrono::seconds(1);

bool IsOpenJob(const jobs::State& state, uint64_t id) {
  const jobs::Entry* entry = state.Find(jobs::JobId(id));
  return entry != nullptr && !IsOver(entry->job.state);
}

bool IsSubmitter(const v1::ListJobsRequest& request, const std::string& owner) {
  return NameOfOwner(owner) == request.submitter() &&
         (!request.has_submitter_id() || IdOfOwner(owner) == request.submitter_id());
}

}  // namespace

void JobsRole::Handle(const wire::StoreRequest& request, const StoreDone& done) {
  if (coordinator_ == nullptr) Tick();
  if (coordinator_ == nullptr)
    return done(absl::UnavailableError("the controller's new leader is not ready yet"));
  switch (request.request_case()) {
    case Case::kJobPoll: return Poll(request.job_poll(), done);
    case Case::kJobOutput: return Output(request.job_output(), done);
    case Case::kSubmitJob: return Submit(request.submit_job(), done);
    case Case::kExplainQuery: return Explain(request.explain_query(), done);
    case Case::kGetJob:
      return GetWhenOver(request.get_job(), milliseconds(request.job_wait_ms()), done);
    case Case::kListJobs: return List(request.list_jobs(), done);
    case Case::kListViews: return ListViews(request.list_views(), done);
    case Case::kCancelJob: return Cancel(request.cancel_job(), done);
    case Case::kSetJobSetting: return Set(request.set_job_setting(), done);
    default: {
      wire::StoreResponse response;
      *response.mutable_list_job_settings() = jobs::ToMessage(state().settings());
      return done(std::move(response));
    }
  }
}

void JobsRole::Poll(const wire::JobPollRequest& request, const StoreDone& done) {
  auto poll = jobs::DecodePoll(request.poll());
  if (!poll.ok()) return done(poll.status());
  auto answer = coordinator_->OnPoll(*poll, loop_->Now());
  if (!answer) return done(absl::AbortedError("superseded by a later poll"));
  wire::StoreResponse response;
  response.mutable_job_poll()->set_answer(Encode(*answer));
  done(std::move(response));
  TickSoon();
}

void JobsRole::Submit(const v1::SubmitJobRequest& request, const StoreDone& done) {
  auto spec = jobs::FromMessage(request.spec());
  if (!spec.ok()) return done(spec.status());
  if (absl::Status supported = jobs::CheckQueriesSupported(cluster_->identity().version);
      spec->query && !supported.ok())
    return done(supported);
  if (spec->output.drop != jobs::Dropped::kNothing &&
      cluster_->identity().version < kDropClusterVersion)
    return done(
        CheckClusterVersion("DROP needs", kDropClusterVersion, cluster_->identity().version));
  spec->version_2 = cluster_->identity().version >= kJobChecksClusterVersion;
  if (cluster_->identity().version < kAccessClusterVersion) {
    spec->submitter.clear();
    if (spec->standing || spec->map.kind == jobs::CodeKind::kPipe)
      return done(CheckClusterVersion("continuous jobs and pipes need", kAccessClusterVersion,
                                      cluster_->identity().version));
  }
  for (const jobs::Code* code : {&spec->map, &spec->combine, &spec->reduce, &spec->partition}) {
    bool recent = code->kind == jobs::CodeKind::kPython ||
                  (code->kind == jobs::CodeKind::kPipe && code != &spec->map);
    if (!recent || cluster_->identity().version >= kPythonJobClusterVersion) continue;
    return done(CheckClusterVersion("Python, and pipes for combine and reduce, need",
                                    kPythonJobClusterVersion, cluster_->identity().version));
  }
  const std::string& prefix = spec->output.prefix;
  std::string keyspace = cluster_->KeyspacePrefixIn({prefix, PrefixEnd(prefix)});
  if (spec->output.IsKeys() && !keyspace.empty()) {
    return done(absl::FailedPreconditionError(
        absl::StrCat("output.prefix ", Printable(prefix), " overlaps etcd's keyspace ",
                     Printable(keyspace), ": jobs can read it, but cannot write to it")));
  }
  auto respond = Responder(done, [](wire::StoreResponse* response, jobs::JobId id) {
    response->mutable_submit_job()->set_job_id(id.value());
  });
  coordinator_->Submit(*spec, request.nonce(), std::move(respond));
}

void JobsRole::Get(const v1::GetJobRequest& request, const StoreDone& done) {
  auto status = coordinator_->Status(jobs::JobId(request.job_id()), loop_->Now());
  if (!status.ok()) return done(status.status());
  if (status->spec->standing && !IsOver(status->job.state)) {
    status->job.warnings = jobs::StaleInputs(
        jobs::ViewStates(state(), port_.EndedViews(), group_->timestamps().Now()), *status->spec);
  }
  wire::StoreResponse response;
  *response.mutable_get_job()->mutable_job() = ToMessage(*status, /*brief=*/false);
  if (const jobs::Entry* entry = state().Find(status->id);
      entry != nullptr && publisher_ != nullptr) {
    response.mutable_get_job()->mutable_job()->set_undo_seconds(
        publisher_->UndoSeconds({status->id, entry->job.submitted}));
  }
  if (request.attempts()) {
    for (const auto& [number, record] : coordinator_->attempt_log().records()) {
      if (record.id.job == status->id)
        *response.mutable_get_job()->add_attempts() =
            ToMessage(record, loop_->Now(), loop_->WallMillis());
    }
  }
  done(std::move(response));
}

void JobsRole::GetWhenOver(const v1::GetJobRequest& request, Duration wait, const StoreDone& done) {
  if (wait == Duration::zero() || !IsOpenJob(state(), request.job_id())) return Get(request, done);
  wait = std::min(wait, kJobWaitMax);
  auto expired = [this] { RespondToWaiters(); };
  waiters_.push_back({request, done, loop_->Now() + wait, loop_->After(wait, expired)});
}

void JobsRole::RespondToWaiters() {
  bool leads = coordinator_ != nullptr && ready();
  std::list<Waiter> due;
  for (auto it = waiters_.begin(); it != waiters_.end();) {
    auto waiter = it++;
    if (!leads || loop_->Now() >= waiter->until || !IsOpenJob(state(), waiter->request.job_id()))
      due.splice(due.end(), waiters_, waiter);
  }
  for (const Waiter& waiter : due) {
    leads ? Get(waiter.request, waiter.done)
          : waiter.done(absl::UnavailableError("the controller's leader has changed"));
  }
}

void JobsRole::Explain(const v1::ExplainQueryRequest& request, const StoreDone& done) {
  auto spec = jobs::FromMessage(request.spec());
  if (!spec.ok()) return done(spec.status());
  if (!spec->query) return done(absl::InvalidArgumentError("spec.query is missing"));
  absl::Status valid = Validate(*spec, state().settings());
  if (!valid.ok()) return done(valid);
  Timestamp now = group_->timestamps().Now();
  // Cutting the input advances the clocks of its groups to this timestamp.
  if (spec->timestamp > now)
    return done(LimitError("timestamp", now.value(), spec->timestamp.value(), "(in the future)"));
  auto respond = Responder(done, [](wire::StoreResponse* response, v1::ExplainQueryResponse plan) {
    *response->mutable_explain_query() = std::move(plan);
  });
  port_.Explain(*spec, spec->timestamp ? spec->timestamp : now, std::move(respond));
}

void JobsRole::List(const v1::ListJobsRequest& request, const StoreDone& done) {
  uint32_t most = request.limit() == 0 ? kListedUsually : request.limit();
  if (most > kListedMax) return done(LimitError("limit", kListedMax, most, "jobs"));
  wire::StoreResponse response;
  auto* out = response.mutable_list_jobs();
  const auto& all = state().jobs();
  auto it = request.before() == 0 ? all.end() : all.lower_bound(jobs::JobId(request.before()));
  while (it != all.begin() && static_cast<uint32_t>(out->jobs_size()) < most) {
    --it;
    if (request.open() && IsOver(it->second.job.state)) continue;
    const auto& spec = it->second.spec;
    if (!request.submitter().empty() && (spec == nullptr || !IsSubmitter(request, spec->submitter)))
      continue;
    auto status = coordinator_->Status(it->first, loop_->Now());
    if (status.ok()) *out->add_jobs() = ToMessage(*status, /*brief=*/true);
  }
  done(std::move(response));
}

void JobsRole::ListViews(const v1::ListViewsRequest& request, const StoreDone& done) {
  const KeyRange range{request.range().start(), request.range().end()};
  const Timestamp now = group_->timestamps().Now();
  wire::StoreResponse response;
  auto* out = response.mutable_list_views();
  auto add = [&](const jobs::ViewState& view, Timestamp dropped) {
    if (!range.Overlaps(PrefixRange(view.prefix))) return;
    v1::ListViewsResponse::View* added = out->add_views();
    added->set_job_id(view.job.value());
    added->set_prefix(view.prefix);
    added->set_current(view.current.value());
    if (view.current) added->set_age_ms(MillisOf(now) - MillisOf(std::min(now, view.current)));
    added->set_warning(ToUtf8(view.warning));
    added->set_dropped(dropped.value());
  };
  for (const jobs::ViewState& view : jobs::ViewStates(state(), port_.EndedViews(), now))
    add(view, Timestamp());
  for (const auto& [id, entry] : state().jobs()) {
    const jobs::Standing& standing = entry.job.standing;
    if (standing.dropped && standing.runs > 0)
      add({id, entry.spec->output.prefix, standing.current}, standing.dropped);
  }
  done(std::move(response));
}

void JobsRole::Cancel(const v1::CancelJobRequest& request, const StoreDone& done) {
  if (request.reason().size() > jobs::kReasonBytesMax)
    return done(LimitError("reason", jobs::kReasonBytesMax, request.reason().size(), "bytes"));
  coordinator_->Cancel(jobs::JobId(request.job_id()),
                       request.reason().empty() ? "cancelled" : request.reason(),
                       Responder(done, &wire::StoreResponse::mutable_cancel_job));
}

void JobsRole::ReadInlineResult(jobs::JobId id, const StoreDone& done) {
  auto read = [this, id]() -> absl::StatusOr<wire::StoreResponse> {
    auto rows = jobs::ReadResult(group_->reader(), id, group_->meta().clock);
    if (!rows.ok()) return Attempt::HasMissed() ? rows.status() : group_->Unreadable(rows.status());
    wire::StoreResponse response;
    response.mutable_job_output()->set_result(*std::move(rows));
    return response;
  };
  auto may_continue = [this, alive = lifetime_.Observe()] { return !alive.expired() && ready(); };
  RespondFromRecords({group_->disk(), read, may_continue}, done);
}

void JobsRole::Output(const wire::JobOutputRequest& request, const StoreDone& done) {
  jobs::JobId id(request.job_id());
  const jobs::Entry* entry = state().Find(id);
  if (entry == nullptr)
    return done(absl::NotFoundError(absl::StrCat("there is no job ", id.value())));
  if (entry->job.state != jobs::JobState::kDone) {
    return done(absl::FailedPreconditionError(
        absl::StrCat("job ", id.value(), " is ", std::string(ToString(entry->job.state)),
                     ": the result is available when it is done")));
  }
  wire::StoreResponse response;
  auto* out = response.mutable_job_output();
  if (entry->spec->output.IsKeys()) {
    return done(absl::FailedPreconditionError(
        absl::StrCat("the result of job ", id.value(), " is in keys: read the keys with prefix ",
                     Printable(entry->spec->output.prefix))));
  }
  if (entry->spec->output.kind == jobs::OutputKind::kInline) return ReadInlineResult(id, done);
  jobs::TaskRange last = entry->last_stage();
  // It is being forgotten, some tasks at a time.
  if (entry->outputs().size() != last.count)
    return done(absl::NotFoundError(absl::StrCat("there is no job ", id.value())));
  for (const jobs::Task& task : entry->outputs()) {
    auto* file = out->add_files();
    auto number = last.first + static_cast<uint32_t>(out->files_size() - 1);
    file->set_store_id(task.output->store.value());
    *file->mutable_attempt() =
        ToMessage(jobs::AttemptId{id, {last.phase, number}, task.output->attempt});
  }
  done(std::move(response));
}

void JobsRole::Set(const v1::SetJobSettingRequest& request, const StoreDone& done) {
  jobs::Command command;
  command.kind = jobs::CommandKind::kSet;
  command.text = request.name();
  command.value = request.value();
  Propose(command, Responder(done, [](wire::StoreResponse* response, const jobs::Result&) {
            response->mutable_set_job_setting();
          }));
}

}  // namespace kvd::node
