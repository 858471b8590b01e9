#include "server/controller/role/machine_log.h"

#include "proto/types/cluster_identity.h"
#include "proto/types/error.h"

namespace kvd::node {

MachineLog::~MachineLog() {
  std::map<uint64_t, Done> open = std::move(*open_);
  open_.reset();
  for (auto& [id, done] : open)
    done(absl::UnavailableError("the controller's replica has stopped"));
}

MachineLog::Done MachineLog::Track(Done done) {
  open_->emplace(++next_open_, std::move(done));
  return [weak = std::weak_ptr(open_), id = next_open_](const absl::Status& status) {
    if (auto open = weak.lock()) open->extract(id).mapped()(status);
  };
}

void MachineLog::Await(Duration patience, std::function<absl::Status()> condition, Done done) {
  if (condition().ok()) return done(absl::OkStatus());
  waiters_.push_back({loop_->Now() + patience, std::move(condition), Track(std::move(done))});
}

void MachineLog::Tick() {
  for (Waiter& waiter : std::exchange(waiters_, {})) {
    absl::Status status = waiter.condition();
    if (status.ok() || loop_->Now() >= waiter.until) {
      waiter.done(status);
    } else {
      waiters_.push_back(std::move(waiter));
    }
  }
}

void MachineLog::Propose(std::string command, const Done& done) {
  // The version of a cluster that was just founded rises within this time.
  constexpr Duration kRise = std::chrono::seconds(3);
  auto has_version = [this] {
    return CheckClusterVersion("this needs", kAccessClusterVersion, cluster_->identity().version);
  };
  Await(kRise, has_version, [this, command = std::move(command), done](const absl::Status& status) {
    if (!status.ok()) return done(status);
    // JobsRole posts its commands too: both reach the log in the order in which they were made.
    loop_->Post([group = group_, alive = std::weak_ptr(open_), command, tracked = Track(done)] {
      if (alive.expired()) return;
      shard::Command logged;
      logged.kind = shard::CommandKind::kMachine;
      logged.payload = command;
      group->Submit(std::move(logged), [tracked](const auto& result) { tracked(result.status()); });
    });
    // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): std::function frees the lambda.
  });
}

void MachineLog::Confirm(Done done) {
  group_->reads().Prepare(
      {}, [tracked = Track(std::move(done))](const auto& point) { tracked(point.status()); });
}

}  // namespace kvd::node
