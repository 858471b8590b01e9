#include "raft/host/gathering.h"

#include <algorithm>
#include <utility>

#include "raft/host/replica.h"

namespace kvd::raft {
namespace {

constexpr GatherState kNoGathering{.deadline = MonotonicTime::max()};

GatherState Combine(const GatherState& a, const GatherState& b) {
  return {a.missing + b.missing, std::min(a.deadline, b.deadline)};
}

}  // namespace

size_t StoreGathering::AddHost(Task wake) {
  wakes_.push_back(std::move(wake));
  MutexLock lock(&mutex_);
  shares_.emplace_back();
  return shares_.size() - 1;
}

StoreGathering::Step StoreGathering::Update(size_t host, std::optional<GatherState> share,
                                            MonotonicTime now) {
  std::vector<size_t> ended;
  {
    MutexLock lock(&mutex_);
    Share before = std::exchange(shares_[host], {});
    if (before.ended) return Step::kEnd;
    GatherState others = kNoGathering;
    for (const Share& one : shares_) others = Combine(others, one.state.value_or(kNoGathering));
    // Other hosts may rely on the timer for the former deadline.
    bool keeps_deadline = share && (!before.state || share->deadline <= before.state->deadline);
    GatherState all = Combine(others, share.value_or(kNoGathering));
    if (keeps_deadline && all.missing > 0 && now < all.deadline) {
      shares_[host].state = share;
      return share->deadline <= others.deadline ? Step::kWaitWithTimer : Step::kWait;
    }
    for (size_t other = 0; other < shares_.size(); ++other) {
      if (!shares_[other].state) continue;
      shares_[other] = {.ended = true};
      ended.push_back(other);
    }
  }
  for (size_t other : ended) wakes_[other]();
  return Step::kEnd;
}

HostGathering::HostGathering(HostContext* host, const ReplicaTable* replicas, StoreGathering* store)
    : host_(*host),
      replicas_(*replicas),
      store_(*store),
      number_(store->AddHost([loop = host->loop, turn = host->lifetime.Bind([host] {
        host->owner.RunTurn();
      })] { loop->Post(turn); })) {}

std::optional<GatherState> HostGathering::Sum() {
  auto state_of = [this](GroupId id) -> std::optional<GatherState> {
    Replica* replica = replicas_.Find(id);
    if (replica == nullptr || replica->state().installing) return std::nullopt;
    return replica->core().Gathering();
  };
  for (GroupId id : host_.dirty) {
    if (state_of(id)) groups_.insert(id);
  }
  GatherState sum = kNoGathering;
  absl::erase_if(groups_, [&](GroupId id) {
    std::optional<GatherState> state = state_of(id);
    if (state) sum = Combine(sum, *state);
    return !state;
  });
  return groups_.empty() ? std::nullopt : std::optional(sum);
}

void HostGathering::Update() {
  bool had_share = !groups_.empty();
  std::optional<GatherState> share = Sum();
  if (!share && !had_share) return;
  timer_.reset();
  MonotonicTime now = host_.loop->Now();
  StoreGathering::Step step = store_.Update(number_, share, now);
  if (step == StoreGathering::Step::kEnd) {
    for (GroupId id : std::exchange(groups_, {})) {
      replicas_.Get(id).core().EndGathering();
      replicas_.Get(id).state().Schedule();
    }
  } else if (step == StoreGathering::Step::kWaitWithTimer) {
    timer_ = host_.loop->After(share->deadline - now, [this] { host_.RequestTurn(); });
  }
}

bool HostGathering::IsLatencyBound() {
  constexpr int64_t kProposalsMax = 16;
  int64_t before = std::exchange(proposals_, static_cast<int64_t>(host_.proposals_waiting));
  if (before == 0 && proposals_ == 0) return false;
  return store_.AddProposals(proposals_ - before) <= kProposalsMax && proposals_ > 0;
}

}  // namespace kvd::raft
