// How a session applies the choice of a cluster: docs/internals/clients/failover.md.
#include <algorithm>
#include <utility>

#include "client/lib/session/session_call.h"
#include "proto/types/error.h"

namespace kvd::client {
namespace {

// A condition on a range names a timestamp, which means another state in the new primary.
bool DependsOnHistory(const RequestItem& item) {
  return std::ranges::any_of(item.batch().conditions(), &v1::Condition::has_unchanged);
}

}  // namespace

bool Session::IsBindingOutdated() const {
  return surveyor_ && surveyor_->choice().generation() != binding_.generation;
}

bool Session::HoldsUnbound(uint64_t id) {
  if (!surveyor_ || (binding_.chosen && !IsBindingOutdated())) return false;
  held_.push_back(id);
  if (IsBindingOutdated()) {
    loop_->Post(lifetime_.Bind([this] { FollowChoice(); }));
  } else {
    surveyor_->Demand();
  }
  return true;
}

bool Session::HoldsRefused(uint64_t id, Call& call, const absl::Status& error) {
  // A read-only cluster cannot tell whether it has applied an earlier attempt. Its successor can.
  const bool undecided = call.maybe_applied && ReasonOf(error) == ErrorReason::kSessionExpired;
  if (!surveyor_ || !binding_.has_others || !(undecided || MayMeanFailover(error))) return false;
  call.refusal = error;
  held_.push_back(id);
  surveyor_->Demand();
  return true;
}

void Session::SuspectFailover() {
  if (surveyor_ && binding_.has_others) surveyor_->Suspect();
}

void Session::FollowChoice() {
  if (IsBindingOutdated()) ReleaseHeld();
}

void Session::ReleaseHeld() {
  const ClusterId before = cluster_;
  const Binding previous = std::exchange(binding_, surveyor_->choice().binding());
  if (binding_.generation != previous.generation) {
    if (binding_.cluster) cluster_ = binding_.cluster;
    const StoreRotation former = std::exchange(stores_, StoreRotation(binding_.addresses));
    for (const std::string& address : former.addresses()) {
      if (cluster_ == before && std::ranges::count(surveyor_->choice().configured(), address) == 0)
        stores_.Add(address);
    }
    stores_at_ = kLongAgo;
    if (cluster_ != before || std::ranges::count(addresses(), leader_) == 0)
      leader_ = binding_.addresses.front();
  }
  if (before && cluster_ != before) Move(binding_.forced_moves != previous.forced_moves);
  for (uint64_t id : std::exchange(held_, {})) {
    const auto held = calls_.find(id);
    if (held == calls_.end()) continue;
    Call& call = *held->second;
    if (!binding_.chosen) call.last_error = binding_.obstacle;
    const absl::Status refusal = std::exchange(call.refusal, {});
    refusal.ok() || binding_.Repeats(refusal, before, call.address) ? Send(id)
                                                                    : Fail(id, call, refusal);
  }
}

void Session::Move(bool forced) {
  ranges_ = {};
  recipe_store_.clear();
  probes_.clear();
  for (auto& [address, window] : windows_) window.waiting.clear();
  if (forced) {
    token_ = {};
    token_at_ = kLongAgo;
  }
  held_.clear();
  std::vector<std::pair<uint64_t, absl::Status>> ended;
  for (auto& [id, call] : calls_) {
    if (forced && !call->maybe_applied && !call->waiting_answer && DependsOnHistory(call->item)) {
      ended.emplace_back(id, ForcedMoveError());
      continue;
    }
    if (std::ranges::count(wait_for_token_, id) != 0) continue;
    call->maybe_applied = std::exchange(call->waiting_answer, false) || call->maybe_applied;
    call->retry_timer = nullptr;
    call->hint.clear();
    call->too_old.clear();
    LeaveWindow(*call);
    if (!forced || call->read) {
      held_.push_back(id);
    } else if (call->maybe_applied) {
      ended.emplace_back(
          id, OutcomeUnknownError("another cluster has taken over by a forced promotion"));
    } else {
      call->attempt = 0;
      call->address.clear();
      call->queued_since.reset();
      call->refusal = absl::OkStatus();
      wait_for_token_.push_back(id);
    }
  }
  for (const auto& [id, status] : ended) {
    if (calls_.contains(id)) Finish(id, status);
  }
  FetchTokens();
}

}  // namespace kvd::client
