#include "server/request/watch/change_polls.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/base/fault_point.h"
#include "proto/types/error.h"
#include "proto/types/history_error.h"
#include "server/request/watch/change_poll.h"

namespace kvd::watch {
namespace {

absl::Status NotLeading(GroupId group) { return NotLeaderError(group, StoreId(), ""); }

}  // namespace

ChangePolls::~ChangePolls() {
  lifetime_.End();
  auto polls = std::move(polls_);
  for (auto& [id, poll] : polls) {
    poll->timer.reset();
    poll->done(absl::UnavailableError("the store is stopping"));
  }
}

shard::DataGroup* ChangePolls::Leader(GroupId group) {
  shard::DataGroup* here = router_->To(group).here;
  return here != nullptr && here->ready() ? here : nullptr;
}

uint64_t ChangePolls::ServedMark(Group* group, const shard::DataGroup& here) {
  const shard::ShardTable& shards = here.meta().shards;
  if (group->mark != 0 && group->state == here.state_version() &&
      group->changes == shards.changes())
    return group->mark;
  group->state = here.state_version();
  group->changes = shards.changes();
  uint64_t mark = 1;
  for (const auto& [start, shard] : shards.shards()) {
    if (shards.Serving(start) == nullptr) continue;
    mark = (mark ^ shard.id.value()) * 0x9E3779B97F4A7C15;
    mark = (mark ^ shard.epoch.value()) * 0xC2B2AE3D27D4EB4F;
    mark ^= mark >> 29;
  }
  return group->mark = mark | 1;
}

void ChangePolls::Begin(GroupId group, v1::ChangesRequest request, Done done) {
  Group& known = groups_[group];
  auto before = known.ids.find(request.watch_id());
  if (before != known.ids.end()) {
    PollPtr replaced = polls_.at(before->second);
    // Requests can be reordered, so the reader may still be waiting for this one: it asks again.
    Finish(replaced, replaced->Position());
  }
  auto poll = std::make_shared<Poll>(group, std::move(request), std::move(done), budgets_);
  uint64_t watch = poll->request.watch_id();
  poll->owner = {group, watch != 0 ? watch : loop_->random().Next()};
  poll->from.at ? CheckStart(poll) : TellHowFar(poll);
}

void ChangePolls::CheckStart(const PollPtr& poll) {
  // Only a reader's first request to a group lacks the mark of its shards.
  shard::DataGroup* here = poll->request.shards() == 0 ? Leader(poll->group) : nullptr;
  Timestamp start = poll->from.resolved();
  if (here == nullptr || !here->timestamps().IsAhead(start, here->timestamps().PhysicalMillis()))
    return Look(poll);
  here->timestamps().CheckAhead(
      "the watch's start", start,
      [this, alive = lifetime_.Observe(), poll](const absl::Status& issued) {
        if (alive.expired()) return poll->done(absl::UnavailableError("the store is stopping"));
        if (issued.ok()) return Look(poll);
        // A token from the future belongs to another history: its holder must read again.
        bool foreign = absl::IsInvalidArgument(issued) && !poll->request.watch().resume().empty();
        Finish(poll, foreign ? absl::OutOfRangeError(issued.message()) : issued);
      });
}

void ChangePolls::TellHowFar(const PollPtr& poll) {
  shard::DataGroup* here = Leader(poll->group);
  if (here == nullptr) return Finish(poll, NotLeading(poll->group));
  shard::ReadSpec spec;
  if (Timestamp reach(poll->request.reach()); reach > here->meta().clock) {
    spec.consistency = shard::Consistency::kSnapshot;
    spec.timestamp = reach;
  }
  here->reads().Prepare(spec, [this, alive = lifetime_.Observe(), poll](const auto& point) {
    if (alive.expired()) return poll->done(absl::UnavailableError("the store is stopping"));
    shard::DataGroup* here = Leader(poll->group);
    // This store has not learned yet that another group has issued the timestamp.
    if (absl::IsInvalidArgument(point.status()))
      return Finish(poll, absl::UnavailableError(point.status().message()));
    if (!point.ok()) return Finish(poll, point.status());
    if (here == nullptr || !here->reads().Confirm(*point))
      return Finish(poll, NotLeading(poll->group));
    poll->from = ChangePoint::After(point->at);
    Look(poll);
  });
}

std::function<void()> ChangePolls::Later(const PollPtr& poll,
                                         void (ChangePolls::*what)(const PollPtr&)) {
  return [this, alive = lifetime_.Observe(), poll, what] {
    if (!alive.expired()) return (this->*what)(poll);
    // Those that wait have been told.
    if (poll->id == 0 && poll->done) poll->done(absl::UnavailableError("the store is stopping"));
  };
}

void ChangePolls::Look(const PollPtr& poll) {
  if (poll->done == nullptr || poll->stepping) return;
  shard::DataGroup* here = Leader(poll->group);
  if (here == nullptr) return Finish(poll, NotLeading(poll->group));
  if (here->meta().shards.Serving(poll->request.key()) == nullptr) {
    ErrorInfo none;
    return Finish(poll, ShardMovedError(poll->request.key(), none));
  }
  Timestamp settled = poll->SettledUpto(*here);
  poll->SkipWhatIsKnown(settled);
  if (poll->from.resolved() < std::min(here->meta().floor, here->changes().since())) {
    return Finish(poll, HistoryDiscardedError(poll->from.resolved(), here->meta().floor,
                                              "read the range, and watch from there"));
  }
  uint64_t mark = ServedMark(&groups_[poll->group], *here);
  if (poll->request.shards() != mark) {
    v1::ChangesResponse response = poll->Position();
    response.set_shards(mark);
    for (KeyRange& part : here->meta().shards.ServedParts(poll->range)) {
      auto* range = response.add_served();
      range->set_start(std::move(part.start));
      range->set_end(std::move(part.end));
    }
    return Finish(poll, std::move(response));
  }
  std::shared_ptr<HistoryScan> own = std::exchange(poll->history, nullptr);
  if (poll->from.at <= settled && poll->from.resolved() < here->changes().since()) {
    KVD_FAULT_POINT(kWatchReadsHistory);
    // A retry may arrive while an earlier request of the watch waits for the disk. Each keeps its
    // search, or they would restart each other's after every step.
    bool continues = own != nullptr && poll->from < own->end();
    poll->history =
        continues ? std::move(own)
                  : searches_.FindOrStart(poll->owner, mark, poll->range, poll->from, settled);
    poll->skipped = true;
    if (!poll->history->done()) return QueueStep(poll);
  }
  SendPage(poll, here, settled);
}

void ChangePolls::SendPage(const PollPtr& poll, shard::DataGroup* here, Timestamp settled) {
  v1::ChangesResponse response = poll->Position();
  absl::StatusOr<Timestamp> untold = Timestamp();
  bool whole = poll->page_look_up.Try(
      here->disk(), [&] { untold = poll->Fill(*here, settled, &response); },
      Later(poll, &ChangePolls::Look));
  if (!whole) return;
  if (!untold.ok()) return Finish(poll, here->Unreadable(untold.status()));
  poll->untold = *untold;
  ChangePoint upto{Timestamp(response.upto()), response.upto_key()};
  if (upto < poll->from) {
    response.set_upto(poll->from.at.value());
    response.set_upto_key(poll->from.key);
  }
  Timestamp reach(poll->request.reach());
  bool reached = reach && settled >= reach;
  poll->from = std::max(poll->from, upto);
  bool from_history = poll->history != nullptr;
  if (from_history && poll->from >= poll->history->end()) searches_.Remove(poll->owner);
  if (!response.events().empty() || reached || poll->late) return Finish(poll, std::move(response));
  // The page is empty: continue with the next one.
  if (from_history) return loop_->Post(Later(poll, &ChangePolls::Look));
  // Of changes that can't be told yet some may not be known of any more.
  bool unknown = poll->from.resolved() < here->changes().since();
  Wait(poll);
  poll->skipped = unknown;
  if (poll->id == 0 || !reach) return;
  if (reach <= here->meta().clock) {
    // A lock in the range keeps `settled` below `reach`.
    groups_[poll->group].held.insert(poll->id);
    return;
  }
  groups_[poll->group].reaching.insert(poll->id);
  Advance(poll->group, std::max(reach, here->timestamps().Now()));
}

void ChangePolls::QueueStep(const PollPtr& poll) {
  // A search may take longer than any timeout between here and the client. The watch's next request
  // continues it, which requires a watch id.
  if (poll->late && poll->request.watch_id() != 0) return Finish(poll, poll->Position());
  Wait(poll);
  if (poll->done == nullptr) return;
  poll->searched = poll->stepping = true;
  step_queue_.push_back(poll);
  StartSteps();
}

void ChangePolls::StartSteps() {
  for (; steps_ < budgets_.steps_max && !step_queue_.empty(); step_queue_.pop_front()) {
    ++steps_;
    loop_->Post(Later(step_queue_.front(), &ChangePolls::Step));
  }
}

void ChangePolls::Step(const PollPtr& poll) {
  shard::DataGroup* here = Leader(poll->group);
  if (poll->done != nullptr && here != nullptr && !poll->history->done()) {
    absl::Status read;
    bool whole = poll->step_look_up.Try(
        here->disk(), [&] { read = poll->history->Step(*here, poll->filter, budgets_); },
        Later(poll, &ChangePolls::Step));
    if (!whole) return;
    if (poll->from.resolved() < here->meta().floor) {
      // Unread versions may be gone, so the result is useless. Look reports the lost history.
      searches_.Remove(poll->owner);
    }
    if (!read.ok()) Finish(poll, here->Unreadable(read));
  }
  poll->stepping = false;
  --steps_;
  StartSteps();
  // Leadership, shards and the history floor may have changed since the last step.
  Look(poll);
}

void ChangePolls::Finish(const PollPtr& poll, absl::StatusOr<v1::ChangesResponse> answer) {
  if (poll->done == nullptr) return;
  if (poll->id != 0) {
    Group& group = groups_[poll->group];
    group.ranges.Remove(poll->range, poll->id);
    group.all.erase(poll->id);
    group.held.erase(poll->id);
    group.reaching.erase(poll->id);
    auto named = group.ids.find(poll->request.watch_id());
    if (named != group.ids.end() && named->second == poll->id) group.ids.erase(named);
    polls_.erase(poll->id);
    if (--waiting_by_client_.at(poll->client()) == 0) waiting_by_client_.erase(poll->client());
    shard::DataGroup* here = router_->To(poll->group).here;
    if (group.all.empty() && here != nullptr) here->changes().Listen(false);
  }
  if (poll->request.watch_id() == 0) searches_.Remove(poll->owner);
  poll->timer.reset();
  if (answer.ok()) {
    const shard::DataGroup* here = router_->To(poll->group).here;
    if (here == nullptr) {
      answer = NotLeading(poll->group);
    } else if (here->meta().standby.FollowsWithoutDiscard()) {
      answer->mutable_header()->set_read_only(true);
    }
  }
  std::exchange(poll->done, nullptr)(std::move(answer));
}

}  // namespace kvd::watch
