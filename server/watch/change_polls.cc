#include "server/watch/change_polls.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/error.h"
#include "proto/fault_point.h"
#include "server/watch/change_poll.h"

namespace kvd::watch {
namespace {

// Of places of changes that were found in the engine: some hundred thousand.
constexpr size_t kHistoryBytes = 16 << 20;

absl::Status NotLeading(GroupId group) { return NotLeaderError(group, StoreId(), ""); }

}  // namespace

ChangePolls::~ChangePolls() {
  alive_.reset();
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
    Finish(replaced, absl::CancelledError("another request has taken its place"));
  }
  auto poll = std::make_shared<Poll>(group, std::move(request), std::move(done));
  poll->from.at ? Look(poll) : TellHowFar(poll);
}

void ChangePolls::TellHowFar(const PollPtr& poll) {
  shard::DataGroup* here = Leader(poll->group);
  if (here == nullptr) return Finish(poll, NotLeading(poll->group));
  here->PrepareRead({}, [this, alive = std::weak_ptr<bool>(alive_), poll](const auto& point) {
    if (alive.expired()) return poll->done(absl::UnavailableError("the store is stopping"));
    shard::DataGroup* here = Leader(poll->group);
    if (!point.ok()) return Finish(poll, point.status());
    if (here == nullptr || !here->Confirm(*point)) return Finish(poll, NotLeading(poll->group));
    poll->from = ChangePoint::After(point->at);
    Look(poll);
  });
}

std::function<void()> ChangePolls::Later(const PollPtr& poll,
                                         void (ChangePolls::*what)(const PollPtr&)) {
  return [this, alive = std::weak_ptr<bool>(alive_), poll, what] {
    if (!alive.expired()) return (this->*what)(poll);
    // Those that wait have been told.
    if (poll->id == 0) poll->done(absl::UnavailableError("the store is stopping"));
  };
}

void ChangePolls::Look(const PollPtr& poll) {
  if (poll->done == nullptr || poll->search != nullptr) return;
  shard::DataGroup* here = Leader(poll->group);
  if (here == nullptr) return Finish(poll, NotLeading(poll->group));
  if (here->meta().shards.Serving(poll->request.key()) == nullptr) {
    ErrorInfo none;
    return Finish(poll, ShardMovedError(poll->request.key(), none));
  }
  Timestamp settled = poll->SettledUpto(*here);
  if (poll->history == nullptr) poll->SkipWhatIsKnown(settled);
  if (poll->from.resolved() < std::min(here->meta().floor, here->changes().since())) {
    return Finish(poll, absl::OutOfRangeError(absl::StrCat(
                            "timestamp ", poll->from.resolved().value(),
                            " is older than the history kept, which begins at ",
                            here->meta().floor.value(), ": read the range, and watch from there")));
  }
  v1::ChangesResponse response;
  uint64_t mark = ServedMark(&groups_[poll->group], *here);
  response.set_shards(mark);
  if (poll->request.shards() != mark) {
    response.set_upto(poll->from.at.value());
    response.set_upto_key(poll->from.key);
    for (KeyRange& part : poll->Served(*here)) {
      auto* range = response.add_served();
      range->set_start(std::move(part.start));
      range->set_end(std::move(part.end));
    }
    return Finish(poll, std::move(response));
  }
  if (poll->history == nullptr && poll->from.at <= settled &&
      poll->from.resolved() < here->changes().since()) {
    KVD_FAULT_POINT(kWatchReadsHistory);
    poll->history = history_room_.Take(OwnerOf(*poll), poll->from);
    if (poll->history == nullptr) {
      poll->search = std::make_unique<HistoryScan>(poll->range, poll->from, settled, kHistoryBytes);
      return LookThroughHistory(poll);
    }
  }
  absl::StatusOr<Timestamp> untold = Timestamp();
  bool whole = poll->look_up.Try(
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
  bool more = poll->history != nullptr && poll->from < poll->history->end();
  if (!response.events().empty() || reached || poll->late) {
    if (more) history_room_.Keep(OwnerOf(*poll), std::move(poll->history));
    return Finish(poll, std::move(response));
  }
  if (poll->history != nullptr) {
    // Nothing up to there: on with what came later.
    if (!more) poll->history = nullptr;
    return loop_->Post(Later(poll, &ChangePolls::Look));
  }
  // Of changes that can't be told yet some may not be known of any more.
  bool unknown = poll->from.resolved() < here->changes().since();
  Wait(poll);
  poll->skipped = unknown;
  if (poll->id == 0 || reach <= here->meta().clock) return;
  groups_[poll->group].reaching.insert(poll->id);
  Advance(poll->group, std::max(reach, here->Time()));
}

void ChangePolls::LookThroughHistory(const PollPtr& poll) {
  shard::DataGroup* here = Leader(poll->group);
  if (poll->done == nullptr) return;
  if (here == nullptr) return Finish(poll, NotLeading(poll->group));
  std::function<void()> again = Later(poll, &ChangePolls::LookThroughHistory);
  bool more = true;
  absl::Status read;
  bool whole = poll->look_up.Try(
      here->disk(),
      [&] {
        auto step = poll->search->Step(*here, poll->filter);
        read = step.status();
        more = step.ok() && *step;
      },
      again);
  if (!whole) return;
  if (!read.ok()) return Finish(poll, here->Unreadable(read));
  // Versions that it has not come to yet may be gone: that is told at once.
  if (poll->from.resolved() < here->meta().floor) {
    poll->search = nullptr;
    return Look(poll);
  }
  if (more && poll->turn == nullptr) {
    return history_room_.AwaitTurn([poll, again](HistoryRoom::Turn turn) {
      poll->turn = std::move(turn);
      again();
    });
  }
  if (more) return loop_->Post(again);
  poll->history = std::move(poll->search);
  poll->turn = nullptr;
  Look(poll);
}

HistoryRoom::Owner ChangePolls::OwnerOf(const Poll& poll) {
  return {poll.group, poll.request.watch_id(), poll.request.shards()};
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
    shard::DataGroup* here = router_->To(poll->group).here;
    if (group.all.empty() && here != nullptr) here->changes().Listen(false);
  }
  // This may be its call.
  loop_->Post([ended = std::shared_ptr<Timer>(std::move(poll->timer))] {});
  std::exchange(poll->done, nullptr)(std::move(answer));
}

}  // namespace kvd::watch
