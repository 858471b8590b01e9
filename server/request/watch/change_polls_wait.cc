// How polls wait for changes, for the group's clock, or for their time to be over.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/base/share.h"
#include "proto/types/error.h"
#include "server/request/watch/change_poll.h"
#include "server/request/watch/change_polls.h"

namespace kvd::watch {
namespace {

// An idle group's clock stands still. If it is so far behind, a log entry raises it: clients that
// watch learn up to when they have all changes, and can resume from there.
constexpr uint64_t kBehindMillisMax = 10'000;
// Of one turn of the loop.
constexpr int kPollsLookedAtMax = 100;

}  // namespace

void ChangePolls::Wait(const PollPtr& poll) {
  Group& group = groups_[poll->group];
  if (poll->id == 0) {
    constexpr uint64_t kShareMin = 16;
    size_t& own = waiting_by_client_[poll->client()];
    const uint64_t share = std::max(ShareOf(budgets_.polls_max, polls_.size() - own), kShareMin);
    if (own >= share) {
      return Finish(poll, BusyError(absl::StrCat("too many watches of this client are waiting on "
                                                 "this store: its limit on watch-polls is ",
                                                 share),
                                    1000));
    }
    ++own;
    poll->id = next_id_++;
    polls_[poll->id] = poll;
    group.all.insert(poll->id);
    group.ranges.Add(poll->range, poll->id);
    if (poll->request.watch_id() != 0) group.ids[poll->request.watch_id()] = poll->id;
    Leader(poll->group)->changes().Listen(true);
    poll->timer = loop_->After(milliseconds(poll->request.wait_ms()),
                               [this, weak = std::weak_ptr<Poll>(poll)] {
                                 if (PollPtr late = weak.lock()) OnTime(late);
                               });
  }
  if (poll->untold != kTimestampMax) group.held.insert(poll->id);
}

void ChangePolls::OnTime(const PollPtr& poll) {
  poll->late = true;
  shard::DataGroup* here = Leader(poll->group);
  if (here != nullptr &&
      MillisOf(here->timestamps().Now()) > MillisOf(here->meta().clock) + kBehindMillisMax)
    Advance(poll->group, here->timestamps().Now());
  Look(poll);
}

void ChangePolls::Advance(GroupId id, Timestamp to) {
  shard::DataGroup* here = Leader(id);
  if (here == nullptr || std::exchange(groups_[id].advancing, true)) return;
  shard::Command advance;
  advance.kind = shard::CommandKind::kClockAdvance;
  advance.timestamp = to;
  here->Submit(std::move(advance), lifetime_.Bind([this, id](const auto& result) {
    Group& group = groups_[id];
    group.advancing = false;
    // If it failed, polls that wait for it look again when their time is over.
    if (result.ok()) Wake(std::exchange(group.reaching, {}));
  }));
}

void ChangePolls::Wake(uint64_t id) {
  auto poll = polls_.find(id);
  if (poll == polls_.end() || std::exchange(poll->second->awake, true)) return;
  awake_.push_back(id);
  if (std::exchange(looks_, true)) return;
  loop_->Post(lifetime_.Bind([this] { LookAtAwake(); }));
}

void ChangePolls::Wake(const std::set<uint64_t>& ids) {
  for (uint64_t id : ids) Wake(id);
}

void ChangePolls::LookAtAwake() {
  for (int i = 0; i < kPollsLookedAtMax && !awake_.empty(); ++i) {
    auto poll = polls_.find(awake_.front());
    awake_.pop_front();
    if (poll == polls_.end()) continue;
    PollPtr kept = poll->second;
    kept->awake = false;
    groups_[kept->group].held.erase(kept->id);
    Look(kept);
  }
  looks_ = !awake_.empty();
  if (!looks_) return;
  loop_->Post(lifetime_.Bind([this] { LookAtAwake(); }));
}

void ChangePolls::OnChanges(GroupId id) {
  Group& group = groups_[id];
  shard::DataGroup* here = Leader(id);
  if (here == nullptr) return Wake(group.all);
  for (const auto& [at, key] : here->changes().TakeFresh()) {
    if (key.empty()) {
      for (uint64_t waiting : group.all) polls_.at(waiting)->skipped = true;
      Wake(group.all);
      continue;
    }
    group.ranges.Find(key, [&, at = at, key = &key](uint64_t waiting) {
      Poll& poll = *polls_.at(waiting);
      if (!poll.range.Contains(*key)) return;
      poll.untold = std::min(poll.untold, at);
      Wake(waiting);
    });
  }
}

void ChangePolls::OnShardsChanged() {
  for (auto& [id, group] : groups_) {
    Wake(group.held);
    shard::DataGroup* here = group.all.empty() ? nullptr : router_->To(id).here;
    uint64_t before = group.mark;
    if (here != nullptr && ServedMark(&group, *here) != before) Wake(group.all);
  }
}

}  // namespace kvd::watch
