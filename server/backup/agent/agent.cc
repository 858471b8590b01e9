#include "server/backup/agent/agent.h"

#include <algorithm>

#include "proto/archive/target_url.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "server/backup/agent/load_task.h"
#include "server/backup/agent/scan_task.h"
#include "server/backup/agent/survey_task.h"
#include "server/backup/agent/target_task.h"

namespace kvd::backup {
namespace {

constexpr size_t kTasksMax = 128;
constexpr Duration kCallWait = std::chrono::seconds(1);
constexpr Duration kAbandonedAfter = std::chrono::seconds(15);
constexpr Duration kNotReadyPause = milliseconds(10);

node::wire::StoreResponse ResponseWith(const TaskResult& result) {
  node::wire::StoreResponse response;
  response.set_backup_task(result.SerializeAsString());
  return response;
}

}  // namespace

Agent::~Agent() {
  for (auto& [id, running] : std::exchange(running_, {})) {
    if (running.caller) running.caller(absl::UnavailableError("the store is stopping"));
  }
}

absl::Status Agent::WithStore(const absl::Status& status) const {
  return WithMessage(absl::IsCancelled(status) ? absl::UnavailableError("") : status,
                     ToUtf8(FromAbsl(status.message())), " (at store ", sources_.store.value(),
                     ")");
}

absl::StatusOr<std::shared_ptr<Task>> Agent::MakeTask(TaskRequest request) {
  Loop* loop = sources_.loop;
  if (running_.size() >= kTasksMax) return absl::UnavailableError("too many backup tasks run");
  if (auto task = sources_.standby_task(request, &sources_.replicas)) return task;
  if (request.has_hash() && request.hash().chain() == 0)
    return std::make_shared<ScanTask>(loop, &sources_.replicas, request, Archive());
  absl::StatusOr<std::string> target = NormalizeTarget(request.target());
  auto archive = target.ok() ? sources_.environment->OpenTarget(*target) : target.status();
  if (!archive.ok()) return archive.status();
  if (request.has_copy())
    return std::make_shared<ScanTask>(loop, &sources_.replicas, request, *archive);
  if (request.has_hash())
    return std::make_shared<ChainHashTask>(request.hash(), *archive, &chain_cache_);
  if (request.has_load()) {
    // Steps, which can block, use the last worker only if all others are busy.
    if (!stager_)
      stager_.emplace(loop, sources_.caller,
                      sources_.environment->worker(Environment::kWorkersMax - 1));
    return std::make_shared<LoadTask>(loop, &*stager_, &chain_cache_, request.load(), *archive);
  }
  if (request.has_survey()) return std::make_shared<SurveyTask>(request.survey(), *archive);
  if (request.has_prepare() && sources_.identity->birth == 0)
    return absl::UnavailableError("the store does not know the cluster nonce yet");
  internal::v1::TargetMarker marker;
  marker.set_cluster_id(sources_.cluster.value());
  marker.set_cluster_nonce(sources_.identity->birth);
  marker.set_token(loop->random().Next() | 1);
  return std::make_shared<TargetTask>(std::move(request), *archive, marker);
}

void Agent::Handle(const std::string& request, const node::StoreDone& done) {
  TaskRequest parsed;
  if (!parsed.ParseFromString(request) || parsed.id() == 0)
    return done(absl::InvalidArgumentError("the backup task is malformed, or has no ID"));
  const uint64_t id = parsed.id();
  const bool starts = !running_.contains(id);
  if (starts) {
    absl::Status leads =
        parsed.group_id() == 0 ? absl::OkStatus() : sources_.check_leads(parsed.group_id());
    if (!leads.ok()) return done(leads);
    Running running{.target = parsed.target(), .bytes_per_second = parsed.bytes_per_second()};
    running.scans = parsed.has_copy() || (parsed.has_hash() && parsed.hash().chain() == 0) ||
                    parsed.scan().snapshot();
    auto task = MakeTask(std::move(parsed));
    if (!task.ok()) return done(WithStore(task.status()));
    running.task = *std::move(task);
    running_.emplace(id, std::move(running));
  }
  Running& running = running_.at(id);
  if (running.caller) Respond(id);
  running.caller = done;
  running.called_at = sources_.loop->Now();
  if (running.outcome) Respond(id);
  if (starts) Continue(id);
}

void Agent::Tick() {
  MonotonicTime now = sources_.loop->Now();
  std::erase_if(running_, [now](const auto& item) {
    return !item.second.caller && now - item.second.called_at >= kAbandonedAfter;
  });
  std::erase_if(paced_until_, [now](const auto& item) { return item.second < now - kCallWait; });
  if (running_.empty() && paced_until_.empty()) chain_cache_ = {};
  std::vector<uint64_t> due;
  for (const auto& [id, running] : running_) {
    if (running.caller && now - running.called_at >= kCallWait) due.push_back(id);
  }
  for (uint64_t id : due) Respond(id);
}

bool Agent::scans() const {
  return std::ranges::any_of(
      running_, [](const auto& item) { return item.second.scans && !item.second.outcome; });
}

void Agent::Continue(uint64_t id) {
  auto found = running_.find(id);
  if (found == running_.end()) return;
  std::shared_ptr<Task> task = found->second.task;
  if (task->done()) return End(id, absl::OkStatus());
  absl::StatusOr<bool> ready = task->BeforeStep();
  if (!ready.ok()) return End(id, ready.status());
  if (!*ready) return task->done() ? End(id, absl::OkStatus()) : ContinueAfter(id, kNotReadyPause);
  auto worker =
      static_cast<size_t>(std::min_element(steps_.begin(), steps_.end()) - steps_.begin());
  ++steps_[worker];
  auto step = [this, loop = sources_.loop, alive = lifetime_.Observe(), id, worker, task] {
    loop->Post([this, alive, id, worker, task, bytes = task->Step()] {
      if (alive.expired()) return;
      --steps_[worker];
      OnStep(id, task.get(), bytes);
    });
  };
  sources_.environment->worker(worker)->Run(MakeJob(std::move(step)));
}

void Agent::ContinueAfter(uint64_t id, Duration delay) {
  Running& running = running_.at(id);
  running.pause = sources_.loop->After(delay, [this, id, task = running.task.get()] {
    auto found = running_.find(id);
    if (found != running_.end() && found->second.task.get() == task) Continue(id);
  });
}

void Agent::OnStep(uint64_t id, const Task* task, const absl::StatusOr<uint64_t>& bytes) {
  auto found = running_.find(id);
  if (found == running_.end() || found->second.task.get() != task) return;
  Running& running = found->second;
  absl::Status status = running.task->AfterStep(bytes.status());
  if (!status.ok()) return End(id, status);
  if (*bytes == 0) return Continue(id);
  MonotonicTime now = sources_.loop->Now(), until = now;
  auto charge = [&](MonotonicTime& paced, uint64_t rate) {
    // Up to a quarter of a second is credited, so that the steps' own duration counts.
    paced = std::max(paced, now - milliseconds(250)) +
            std::chrono::microseconds(*bytes * 1'000'000 / rate);
    until = std::max(until, paced);
  };
  if (uint64_t rate = running.bytes_per_second; rate != 0)
    charge(paced_until_.try_emplace({running.target, rate}, kLongAgo).first->second, rate);
  if (running.scans && share_ != 0) charge(share_paced_until_, share_);
  until <= now ? Continue(id) : ContinueAfter(id, until - now);
}

void Agent::End(uint64_t id, const absl::Status& outcome) {
  Running& running = running_.at(id);
  running.outcome = outcome;
  if (running.caller) Respond(id);
}

void Agent::Respond(uint64_t id) {
  Running& running = running_.at(id);
  node::StoreDone caller = std::exchange(running.caller, nullptr);
  if (!running.outcome) {
    TaskResult result;
    result.set_running(true);
    return caller(ResponseWith(result));
  }
  Running ended = std::move(running_.extract(id).mapped());
  if (!ended.outcome->ok()) return caller(WithStore(*ended.outcome));
  caller(ResponseWith(ended.task->result()));
}

}  // namespace kvd::backup
