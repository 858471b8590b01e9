#include "server/controller/cluster/operator_gate.h"

#include <utility>

#include "server/controller/cluster/controller_role.h"
#include "shardctrler/driver/operator_guard.h"

namespace kvd::node {

using shardctrler::CommandKind;
using shardctrler::StoreState;

namespace {

// Below what whoever forwards a request waits for the answer.
constexpr Duration kWaitMax = milliseconds(2500);
// A store reports each second: one that was silent for so long has ended, or can't be reached.
constexpr Duration kEndedAfter = std::chrono::seconds(5);

int64_t Millis(Duration duration) {
  return std::chrono::duration_cast<milliseconds>(duration).count();
}

// Whether a store is to stop serving.
bool Withdraws(const shardctrler::Command& command) {
  return command.kind == CommandKind::kSetStoreState && command.state != StoreState::kServing;
}

absl::Status NoLongerLeads() {
  return absl::UnavailableError("the controller's leader has changed: nothing was done");
}

}  // namespace

OperatorGate::~OperatorGate() {
  lifetime_.End();
  for (Asked& asked : std::exchange(asked_, {})) asked.done(NoLongerLeads());
}

void OperatorGate::Run(shardctrler::Command command, bool force, Done done) {
  if (!Withdraws(command) && command.kind != CommandKind::kOpen)
    return role_->Propose(command, std::move(done));
  asked_.push_back({std::move(command), force, std::move(done), loop_->Now()});
  Tick();
}

void OperatorGate::Tick() {
  for (auto it = asked_.begin(); it != asked_.end() && !proposing_;) {
    std::optional<absl::Status> may = role_->ready() ? Judge(*it) : NoLongerLeads();
    if (!may && loop_->Now() - it->at >= kWaitMax) {
      may = absl::UnavailableError(
          "the controller's leader does not know yet which stores are up: try again");
    }
    if (!may) {
      ++it;
      continue;
    }
    Asked asked = std::move(*it);
    asked_.erase(it);
    may->ok() ? Propose(std::move(asked)) : asked.done(*may);
    // Whoever was told may have asked for more.
    it = asked_.begin();
  }
}

void OperatorGate::Propose(Asked asked) {
  proposing_ = true;
  role_->Propose(asked.command, [this, alive = lifetime_.Observe(),
                                 done = std::move(asked.done)](const auto& result) {
    if (!alive.expired()) proposing_ = false;
    done(result);
    // The next one is judged by what this one has changed.
    if (!alive.expired()) Tick();
  });
}

shardctrler::View OperatorGate::View() const {
  shardctrler::View view = role_->ViewNow();
  for (const auto& [id, store] : role_->state().stores()) {
    if (!role_->HasHeardOf(id)) view.silence[id] = shardctrler::kSilentAfter;
  }
  return view;
}

// All have reported, or those that have not had the time to.
bool OperatorGate::KnowsStores() const {
  for (const auto& [id, store] : role_->state().stores()) {
    bool counts = store.state != StoreState::kGone && !role_->HasHeardOf(id);
    if (counts && role_->SilenceOf(id) < kWaitMax) return false;
  }
  return true;
}

std::optional<absl::Status> OperatorGate::Judge(const Asked& asked) const {
  const shardctrler::Command& command = asked.command;
  bool lost = Withdraws(command) && command.state == StoreState::kGone && command.lost;
  // What an empty store takes with it is its room.
  if (lost && role_->state().HoldsReplica(command.store)) return JudgeLoss(asked);
  if (!KnowsStores()) return std::nullopt;
  if (command.kind == CommandKind::kOpen)
    return shardctrler::CheckOperation(role_->state(), View(), command.operation);
  absl::Status may =
      shardctrler::CheckWithdrawal(role_->state(), View(), command.store, command.state);
  return may.ok() || !asked.force ? may : CheckForced(asked);
}

// In a cluster of version 1 the force could not be recorded, and the store would never be empty.
std::optional<absl::Status> OperatorGate::CheckForced(const Asked& asked) const {
  bool recorded = role_->state().identity().version >= kForcedDrainClusterVersion;
  if (recorded || asked.command.state != StoreState::kDraining) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "force: the cluster has version 1 until all its stores run a release that supports version "
      "2: upgrade them first, see kvctl status");
}

// Whether the store reports while the request waits tells best whether it lives.
std::optional<absl::Status> OperatorGate::JudgeLoss(const Asked& asked) const {
  StoreId store = asked.command.store;
  if (asked.force) return absl::OkStatus();
  Duration silence = role_->SilenceOf(store);
  if (silence >= kEndedAfter) return absl::OkStatus();
  if (!role_->HasHeardOf(store) || silence >= loop_->Now() - asked.at) return std::nullopt;
  return shardctrler::RefuseLossOfLiveStore(role_->state(), View(), store,
                                            static_cast<uint64_t>(Millis(silence)));
}

}  // namespace kvd::node
