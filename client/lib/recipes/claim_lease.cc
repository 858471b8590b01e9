#include "client/lib/recipes/claim_lease.h"

#include <algorithm>

namespace kvd::recipes {

void ClaimLease::Add(const std::string& claim) {
  std::lock_guard lock(mutex_);
  claims_[claim] = State::kWatched;
  UpdateLease();
}

bool ClaimLease::SetState(const std::string& claim, State state) {
  std::lock_guard lock(mutex_);
  auto found = claims_.find(claim);
  if (found == claims_.end() || found->second == State::kReleased) return false;
  found->second = state;
  UpdateLease();
  return true;
}

bool ClaimLease::Holds(const std::string& claim) const {
  std::lock_guard lock(mutex_);
  auto found = claims_.find(claim);
  return found != claims_.end() && found->second != State::kReleased && lease_->Holds();
}

bool ClaimLease::IsShared() const {
  std::lock_guard lock(mutex_);
  return claims_.size() > 1;
}

void ClaimLease::ForbidReuse() {
  std::lock_guard lock(mutex_);
  reusable_ = false;
}

bool ClaimLease::Remove(const std::string& claim, bool deleted) {
  std::lock_guard lock(mutex_);
  if (claims_.erase(claim) == 0) return false;
  reusable_ = reusable_ && deleted;
  UpdateLease();
  return !deleted && !claims_.empty();
}

void ClaimLease::UpdateLease() {
  if (claims_.empty()) return reusable_ ? lease_->Recycle() : lease_->RevokeLater();
  auto watched = std::ranges::find_if(
      claims_, [](const auto& claim) { return claim.second == State::kWatched; });
  lease_->DependOn({watched == claims_.end() ? "" : watched->first, version_});
  if (std::ranges::all_of(claims_,
                          [](const auto& claim) { return claim.second == State::kReleased; }))
    lease_->SetOnLost(nullptr);
}

}  // namespace kvd::recipes
