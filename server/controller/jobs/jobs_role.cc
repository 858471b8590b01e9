#include "server/controller/jobs/jobs_role.h"

#include "mapreduce/dataflow/partitioners.h"
#include "proto/types/cluster_identity.h"

namespace kvd::node {

JobsRole::JobsRole(Loop* loop, shard::DataGroup* group, const jobs::JobsMachine* jobs,
                   const shardctrler::State* cluster, GroupCaller* caller,
                   const client::Routing* routing, ExecuteRequest execute)
    : loop_(loop),
      group_(group),
      jobs_(jobs),
      cluster_(cluster),
      routing_(routing),
      caller_(caller),
      port_(
          loop, caller, routing, cluster, &jobs->state(), [group] { return group->applied().term; },
          std::move(execute)) {}

void JobsRole::Tick() {
  Term term = group_->applied().term;
  if (!ready()) {
    coordinator_.reset();
    return RespondToWaiters();
  }
  if (coordinator_ == nullptr || term != term_) {
    term_ = term;
    told_.clear();
    coordinator_ = std::make_unique<jobs::Coordinator>(
        term.value(), loop_->Now(), &jobs_->state(), &port_,
        [this](const jobs::Command& command, auto done) { Propose(command, std::move(done)); },
        // Where a job is submitted its code was looked at.
        nullptr,
        [](const std::vector<std::string>& keys, uint32_t partitions) {
          return mapreduce::ChooseSplitters(keys, partitions);
        },
        jobs::CoordinatorOptions());
    coordinator_->SetByteRates(byte_rates_);
  }
  if (cluster_->identity().version >= kJobSharesClusterVersion) coordinator_->EnableShares();
  if (cluster_->identity().version >= kJobRecoveryClusterVersion) coordinator_->EnableRecovery();
  coordinator_->Tick(loop_->Now(), group_->timestamps().Now());
  WakeStores();
  RespondToWaiters();
}

void JobsRole::TickSoon() {
  if (std::exchange(ticks_, true)) return;
  loop_->Post(lifetime_.Bind([this] {
    ticks_ = false;
    Tick();
  }));
}

// Idle stores do not poll. The coordinator wakes them when a stage starts, and once a second while
// any job is open; more often while a short job waits.
void JobsRole::WakeStores() {
  constexpr Duration kInterval = std::chrono::seconds(1);
  constexpr Duration kShortInterval = milliseconds(20);
  bool news = false;
  bool open = false;
  for (const auto& [id, entry] : state().jobs()) {
    open = open || !entry.job.clean;
    if (entry.job.IsResting()) told_.erase(id);
    if (entry.job.state != jobs::JobState::kRunning || !entry.job.planned) continue;
    jobs::TaskRange stage = entry.current_stage();
    news = std::exchange(told_[id], stage) != stage || news;
  }
  std::erase_if(told_, [this](const auto& item) { return state().Find(item.first) == nullptr; });
  Duration interval = coordinator_->NeedsFrequentPolls() ? kShortInterval : kInterval;
  if (!news && (!open || loop_->Now() < woken_at_ + interval)) return;
  woken_at_ = loop_->Now();
  for (const auto& [store, record] : routing_->stores()) {
    if (record.gone) continue;
    wire::StoreRequest request;
    request.mutable_job_poll();
    caller_->ToStore(store, std::move(request), kInterval, [](const auto&) {});
  }
}

void JobsRole::Propose(const jobs::Command& command,
                       std::function<void(absl::StatusOr<jobs::Result>)> done) {
  shard::Command logged;
  logged.kind = shard::CommandKind::kMachine;
  logged.payload = Encode(command);
  const jobs::Entry* entry = state().Find(command.job);
  if (command.kind == jobs::CommandKind::kDecide && entry != nullptr) {
    jobs::JobKey job{command.job, entry->job.run_submitted()};
    if (port_.IsBulkChange(job, *entry->spec))
      logged.payload = publisher_->WithCommit(job, command.at, std::move(logged.payload));
  }
  auto answered = lifetime_.Bind(
      [this, done = std::move(done)](const absl::StatusOr<shard::CommandResult>& result) {
        result.ok() ? done(jobs::DecodeResult(result->answer)) : done(result.status());
        TickSoon();
      });
  // Never before this has returned.
  loop_->Post(
      lifetime_.Bind([this, logged = std::move(logged), answered = std::move(answered)]() mutable {
        group_->Submit(std::move(logged), std::move(answered));
      }));
}

void JobsRole::Want(Timestamp safe_point) {
  if (!ready() || granting_ || safe_point <= granted()) return;
  jobs::Command grant;
  grant.kind = jobs::CommandKind::kGrant;
  grant.at = safe_point;
  // As far as pins permit, and there they are.
  if (std::min(safe_point, state().LowestPin()) <= granted()) return;
  granting_ = true;
  Propose(grant, [this](const absl::StatusOr<jobs::Result>&) { granting_ = false; });
}

}  // namespace kvd::node
