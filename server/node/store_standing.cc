#include "server/node/store_standing.h"

#include <algorithm>

namespace kvd::node {
namespace {

// Longer than it takes to tell whether another process runs.
constexpr Duration kBehindMin = raft::kLateMessagesMax + milliseconds(2500);
// Others send, and do not answer: it must serve all the same.
constexpr Duration kHeldMax = std::chrono::seconds(10);
constexpr Duration kHastyInterval = milliseconds(50);
constexpr Duration kStandingInterval = milliseconds(1000);
// While the controller's leader listens: others may know of more log syncs than it does.
constexpr Duration kStandingRareInterval = std::chrono::seconds(3);

}  // namespace

void StoreStanding::Start() {
  HoldUntilKnown();
  AskStanding();
  AskSeeds();
}

void StoreStanding::Tick(bool reported) {
  // The controller may be away, or be this store's own idea.
  if (node_.loop->Now() < next_standing_) return;
  if (reported) return AskStanding(1);
  AskStanding();
  AskSeeds();
}

// Nothing that others send is taken in, and no log written for them, until they have said that they
// know of no later process or data. Whoever sends can be asked.
void StoreStanding::HoldUntilKnown() {
  const auto& stores = node_.routing->stores();
  bool others = std::any_of(stores.begin(), stores.end(), [this](const auto& store) {
    return store.first != node_.options.store && !store.second.gone;
  });
  if (node_.options.life == 0 || node_.options.count_at_start == 0 || !others) return;
  held_until_ = node_.loop->Now() + kHeldMax;
  copies_.Hold([this] {
    if (node_.loop->Now() >= held_until_) return Confirm({});
    if (node_.loop->Now() < next_hasty_standing_) return;
    next_hasty_standing_ = node_.loop->Now() + kHastyInterval;
    node_.loop->Post(node_.lifetime.Bind([this] { AskStanding(); }));
  });
}

void StoreStanding::Confirm(const std::set<StoreId>& silent) {
  if (behind_since_ == kLongAgo) copies_.Confirm(silent);
}

// Whether what the sender says counts.
bool StoreStanding::Admit(StoreId sender, const wire::Who& who) {
  if (who.life() == 0) return true;
  // A process on a copy of this store's directory has this store's id.
  if (sender == node_.options.store) return who.life() == node_.options.life;
  return copies_.Admit(sender, who.log_count(), who.life(), node_.loop->Now());
}

void StoreStanding::TellRefused(StoreId sender, const wire::Who& who,
                                wire::StandingResponse* out) const {
  out->set_log_count(copies_.CountOf(sender));
  out->set_life(copies_.RunsBeside(sender, who.life()));
}

// A store that has just restarted is refused too, for as long as its last process may still run.
void StoreStanding::HearOfItself(uint64_t log_count, uint64_t other_life) {
  if (superseded_ || node_.options.life == 0 || log_count == 0) return;
  if (other_life != 0 && other_life != node_.options.life) {
    superseded_ = true;
    if (node_.events->on_second_copy) node_.events->on_second_copy();
    return;
  }
  if (log_count <= node_.options.count_at_start) return;
  if (behind_since_ == kLongAgo) behind_since_ = node_.loop->Now();
  if (node_.loop->Now() - behind_since_ < kBehindMin) return;
  superseded_ = true;
  if (node_.events->on_old_copy) node_.events->on_old_copy(log_count);
}

// Every store says where it is to the addresses that it was started with. So stores find each other
// again that have all moved, each knowing only where the others were.
void StoreStanding::AskSeeds() {
  for (const std::string& address : node_.options.seeds) {
    if (address == node_.options.address) continue;
    wire::StoreRequest request;
    request.mutable_report()->set_store_id(node_.options.store.value());
    request.mutable_report()->set_address(node_.options.address);
    node_.caller->ToAddress(address, std::move(request), node_.options.report_interval,
                            [](const absl::StatusOr<wire::StoreResponse>&) {});
  }
}

// At once when it starts, before its replicas may vote: one that was removed while it was down must
// not find another one such and go on with it.
void StoreStanding::AskStanding(size_t most) {
  next_standing_ = node_.loop->Now() + (most == 1 ? kStandingRareInterval : kStandingInterval);
  auto round = std::make_shared<StandingRound>();
  const auto& stores = node_.routing->stores();
  auto next = stores.upper_bound(standing_after_);
  for (size_t i = 0; i < stores.size() && round->asked < most; ++i, ++next) {
    if (next == stores.end()) next = stores.begin();
    standing_after_ = next->first;
    if (next->first == node_.options.store || next->second.gone) continue;
    ++round->asked;
    round->silent.insert(next->first);
    wire::StoreRequest request;
    request.mutable_standing()->set_store_id(node_.options.store.value());
    node_.caller->ToStore(
        next->first, std::move(request), kStandingInterval,
        [this, round, from = next->first](const absl::StatusOr<wire::StoreResponse>& answer) {
          ++round->ended;
          TakeStanding(*round, from, answer);
        });
  }
}

void StoreStanding::TakeStanding(StandingRound& round, StoreId from,
                                 const absl::StatusOr<wire::StoreResponse>& answer) {
  if (answer.ok()) {
    const wire::StandingResponse& standing = answer->standing();
    round.silent.erase(from);
    round.refused = round.refused || standing.log_count() > node_.options.count_at_start ||
                    (standing.life() != 0 && standing.life() != node_.options.life);
    HearOfItself(standing.log_count(), standing.life());
  }
  if (absl::IsFailedPrecondition(answer.status()) &&
      ReasonOf(answer.status()) == ErrorReason::kNone) {
    NoteRemoved();
  }
  if (round.ended == round.asked && round.silent.size() < round.asked && !round.refused)
    Confirm(round.silent);
}

void StoreStanding::NoteRemoved() {
  if (removed_) return;
  removed_ = true;
  if (node_.events->on_removed) node_.events->on_removed();
}

}  // namespace kvd::node
