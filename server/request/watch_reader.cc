#include "server/request/watch_reader.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_join.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/error.h"
#include "proto/types/error_rules.h"
#include "proto/types/own_keys.h"

namespace kvd::watch {
namespace {

using service::RequestItem;
using service::ResponseItem;

constexpr Duration kAgainAfter = milliseconds(20);
// Elections, moves and restarts take less.
constexpr Duration kPatience = std::chrono::seconds(15);
constexpr uint64_t kProgressMillisDefault = 5'000;
// A forwarded request times out after 10 s.
constexpr Duration kPollWaitMax = std::chrono::seconds(5);

v1::WatchRequest ToClientsEnd(v1::WatchRequest request) {
  if (!request.own_keys()) request.mutable_range()->set_end(ClientsEnd(request.range().end()));
  return request;
}

ChangePoint StartOf(const v1::WatchRequest& request) {
  if (!request.resume().empty()) return *DecodeChangePoint(request.resume());
  if (request.after() != 0) return ChangePoint::After(Timestamp(request.after()));
  return {};
}

absl::Status MovingError() { return absl::UnavailableError("shards of the range are moving"); }

}  // namespace

WatchReader::WatchReader(Loop* loop, service::Dispatcher* dispatcher, v1::WatchRequest request)
    : loop_(loop),
      dispatcher_(dispatcher),
      request_(ToClientsEnd(std::move(request))),
      budgets_(dispatcher->options().watch),
      range_{request_.range().start(), request_.range().end()},
      watch_(loop->random().Next() | 1),
      progress_(milliseconds(request_.progress_ms() == 0 ? kProgressMillisDefault
                                                         : request_.progress_ms())),
      told_(StartOf(request_)) {}

void WatchReader::Next(Page page) {
  page_ = std::move(page);
  asked_at_ = loop_->Now();
  GoOn();
}

void WatchReader::Stop() {
  page_ = nullptr;
  parts_.clear();
  ++round_;
  awaited_turn_.reset();
  again_.reset();
}

void WatchReader::Finish(absl::StatusOr<v1::WatchResponse> page) {
  Page told = std::exchange(page_, nullptr);
  if (told != nullptr) told(std::move(page));
}

void WatchReader::FinishReplaced() {
  const v1::ClusterRole& role = dispatcher_->role();
  if (role.kind() != v1::ClusterRole::REPLACED && role.kind() != v1::ClusterRole::STANDBY) {
    return Finish(WithReason(
        absl::FailedPreconditionError(
            "this cluster has been replaced, and follows its successor: see kvctl status"),
        ErrorReason::kReplaced));
  }
  Finish(shard::ReplacedError(ClusterId(role.peer_cluster_id()),
                              absl::StrJoin(role.peer_addresses(), ",")));
}

std::optional<std::string> WatchReader::FirstGap(bool* overlap) const {
  std::vector<const KeyRange*> served;
  for (const auto& [group, part] : parts_) {
    for (const KeyRange& range : part.served) served.push_back(&range);
  }
  std::sort(served.begin(), served.end(),
            [](const KeyRange* a, const KeyRange* b) { return a->start < b->start; });
  std::string next = range_.start;
  for (const KeyRange* range : served) {
    if (range->start > next) return next;
    *overlap = *overlap || range->start < next;
    next = range->end;
    if (next == range_.end) return std::nullopt;
  }
  return next;
}

ChangePoint WatchReader::ToldByAll() const {
  ChangePoint told{kTimestampMax, ""};
  for (const auto& [group, part] : parts_) told = std::min(told, part.upto);
  return told;
}

ChangePoint WatchReader::Deliverable() const {
  ChangePoint upto = ToldByAll();
  if (upto.key.empty()) return upto;
  size_t bytes = 0;
  for (const auto& [group, part] : parts_) {
    for (const v1::WatchEvent& event : part.events) {
      if (event.version().version() == upto.at.value() && event.key() < upto.key)
        bytes += BytesOf(event);
    }
  }
  return bytes > kMessageBytesUsual ? upto : ChangePoint{upto.at, ""};
}

void WatchReader::GoOn() {
  if (page_ == nullptr || again_ != nullptr || clocks_behind_ > 0) return;
  // The watch has delivered all changes that a replaced cluster will ever have.
  if (const v1::ClusterRole& role = dispatcher_->role();
      begun_ && role.last_timestamp() != 0 && told_.resolved().value() >= role.last_timestamp()) {
    return FinishReplaced();
  }
  if (!covered_) {
    bool overlap = false;
    auto gap = FirstGap(&overlap);
    if (overlap) return StartOver(GroupId(), MovingError());
    if (gap) return Discover(*gap);
    covered_ = true;
    PassTurn();
  }
  if (!told_.at) return StartNow();
  ChangePoint upto = Deliverable();
  bool ready = std::any_of(parts_.begin(), parts_.end(), [&](const auto& entry) {
    return !entry.second.events.empty() && PointOf(entry.second.events.front()) < upto;
  });
  if (!std::exchange(begun_, true) || ready || loop_->Now() - asked_at_ >= progress_)
    return Tell(upto);
  AskGroups();
}

void WatchReader::StartNow() {
  for (const auto& [group, part] : parts_) told_ = std::max(told_, part.upto);
  // Otherwise a group whose clock lags could give a later write a timestamp before the start.
  std::vector<std::pair<GroupId, RequestItem>> requests;
  for (auto& [group, part] : parts_) {
    if (std::exchange(part.upto, told_) == told_) continue;
    v1::ChangesRequest& request =
        *requests.emplace_back(group, RequestItem()).second.mutable_changes();
    request = RequestFor(part.key);
    request.clear_from();
    request.set_reach(told_.resolved().value());
  }
  clocks_behind_ = requests.size();
  if (requests.empty()) return GoOn();
  uint64_t round = ++round_;
  for (auto& [group, item] : requests) {
    dispatcher_->Execute(std::move(item),
                         [self = shared_from_this(), id = group, round](const auto& answer) {
                           if (self->round_ == round) self->OnClockRaised(id, answer);
                         });
  }
}

void WatchReader::OnClockRaised(GroupId group, const ResponseItem& answer) {
  absl::Status status = service::ErrorOf(answer);
  if (!status.ok()) return StartOver(group, status);
  if (answer.changes().shards() != parts_.at(group).shards) return StartOver(group, MovingError());
  --clocks_behind_;
  GoOn();
}

void WatchReader::AskGroups() {
  ChangePoint slowest = ToldByAll();
  Timestamp latest;
  for (const auto& [group, part] : parts_) {
    if (!part.events.empty()) latest = std::max(latest, PointOf(part.events.back()).at);
  }
  for (auto& [group, part] : parts_) {
    if (part.bytes >= budgets_.read_ahead_bytes_max && part.upto > slowest) continue;
    Timestamp reach = part.upto.at <= latest ? latest : Timestamp();
    // A request that has a `reach` is never replaced: a busy group would raise it faster than a
    // slow group responds.
    if (part.asked == 0 || (reach && !part.reach)) Ask(group, &part, reach);
    if (page_ == nullptr || !covered_) return;  // it was answered at once
  }
}

v1::ChangesRequest WatchReader::RequestFor(const std::string& key) const {
  v1::ChangesRequest request;
  request.set_key(key.empty() ? std::string(1, '\0') : key);
  *request.mutable_watch() = request_;
  request.mutable_watch()->clear_header();
  if (const uint64_t owner = request_.header().owner())
    request.mutable_watch()->mutable_header()->set_owner(owner);
  request.mutable_header()->set_cluster_id(request_.header().cluster_id());
  request.set_from(told_.at.value());
  request.set_from_key(told_.key);
  return request;
}

void WatchReader::Discover(const std::string& key) {
  RequestItem item;
  *item.mutable_changes() = RequestFor(key);
  const GroupId group = dispatcher_->router()->Find(item.changes().key()).group;
  dispatcher_->Execute(std::move(item), [self = shared_from_this(), group, key,
                                         round = ++round_](const auto& answer) {
    if (self->round_ == round) self->OnDiscovered(group, key, answer);
  });
}

void WatchReader::OnDiscovered(GroupId asked, const std::string& key, const ResponseItem& answer) {
  absl::Status status = service::ErrorOf(answer);
  if (!status.ok()) return StartOver(asked, status);
  const v1::ChangesResponse& changes = answer.changes();
  GroupId group(changes.header().group_id());
  if (!changes.header().read_only()) before_following_.insert(group);
  Part part;
  part.key = key;
  part.shards = changes.shards();
  part.upto = told_.at ? told_ : ChangePoint{Timestamp(changes.upto()), changes.upto_key()};
  for (const v1::KeyRange& range : changes.served())
    part.served.push_back({range.start(), range.end()});
  if (part.served.empty() || !parts_.emplace(group, std::move(part)).second)
    return StartOver(group, MovingError());
  GoOn();
}

void WatchReader::Ask(GroupId group, Part* part, Timestamp reach) {
  part->asked = next_number_++;
  part->reach = reach;
  RequestItem item;
  v1::ChangesRequest& request = *item.mutable_changes();
  request = RequestFor(part->key);
  request.set_from(part->upto.at.value());
  request.set_from_key(part->upto.key);
  request.set_reach(reach.value());
  request.set_shards(part->shards);
  request.set_watch_id(watch_);
  Duration left =
      std::clamp<Duration>(progress_ - (loop_->Now() - asked_at_), milliseconds(1), kPollWaitMax);
  request.set_wait_ms(
      static_cast<uint64_t>(std::chrono::duration_cast<milliseconds>(left).count()) + 1);
  dispatcher_->Execute(std::move(item), [self = shared_from_this(), group,
                                         number = part->asked](ResponseItem answer) {
    self->OnAnswer(group, number, std::move(answer));
  });
}

void WatchReader::OnAnswer(GroupId group, uint64_t number, ResponseItem answer) {
  auto found = parts_.find(group);
  if (found == parts_.end() || found->second.asked != number) return;
  Part& part = found->second;
  part.asked = 0;
  absl::Status status = service::ErrorOf(answer);
  if (!status.ok()) return StartOver(group, status);
  v1::ChangesResponse& changes = *answer.mutable_changes();
  // The store may never have seen the cluster as replaced. The successor would refuse the tokens of
  // the changes that this cluster copies from it.
  if (changes.header().read_only() && before_following_.contains(group)) return FinishReplaced();
  bool same = changes.shards() == part.shards && GroupId(changes.header().group_id()) == group;
  if (!same) return StartOver(group, MovingError());
  if (!changes.header().read_only()) before_following_.insert(group);
  failing_since_.reset();
  searching_ = searching_ || changes.searching();
  for (v1::WatchEvent& event : *changes.mutable_events()) {
    part.bytes += BytesOf(event);
    part.events.emplace_back().Swap(&event);
  }
  part.upto = {Timestamp(changes.upto()), changes.upto_key()};
  GoOn();
}

void WatchReader::StartOver(GroupId group, const absl::Status& why) {
  KVD_FAULT_POINT(kWatchStartsOver);
  parts_.clear();
  covered_ = false;
  clocks_behind_ = 0;
  ++round_;
  if (!begun_) told_ = StartOf(request_);
  if (absl::IsInvalidArgument(why) && ReasonOf(why) != ErrorReason::kLimitExceeded) {
    return Finish(absl::UnavailableError(
        "a store that runs an earlier version does not support watches: finish the upgrade first"));
  }
  // CANCELLED and UNKNOWN report a lost request: a broken connection, or a reordered request that a
  // store of an earlier version has replaced.
  if (!IsRetryable(why) && !absl::IsCancelled(why)) return Finish(why);
  if (!failing_since_) failing_since_ = loop_->Now();
  if (loop_->Now() - *failing_since_ >= kPatience) {
    // Clients resume after UNAVAILABLE.
    bool lost = absl::IsCancelled(why) || absl::IsUnknown(why);
    return Finish(lost ? absl::UnavailableError(why.message()) : why);
  }
  const Duration pause = std::max<Duration>(kAgainAfter, milliseconds(InfoOf(why).retry_after_ms));
  again_ = loop_->After(pause, [self = shared_from_this(), group] { self->AwaitTurn(group); });
}

void WatchReader::AwaitTurn(GroupId group) {
  if (page_ == nullptr) return again_.reset();
  if (turn_ == group) turn_.reset();
  PassTurn();
  const Duration left = std::max(*failing_since_ + kPatience - loop_->Now(), Duration::zero());
  again_ = loop_->After(left, [self = shared_from_this()] { self->Retry(); });
  auto retry = [this, group] {
    turn_ = group;
    shared_from_this()->Retry();  // the timer may be the last owner
  };
  awaited_turn_ = dispatcher_->watch_retries().Await({group, request_.header().owner()}, retry);
}

void WatchReader::Retry() {
  awaited_turn_.reset();
  again_.reset();
  GoOn();
}

void WatchReader::PassTurn() {
  if (const auto group = std::exchange(turn_, std::nullopt))
    dispatcher_->watch_retries().PassTurn({*group, request_.header().owner()});
}

std::optional<ChangePoint> WatchReader::TakeTimestamp(Timestamp at, const ChangePoint& upto,
                                                      size_t bytes_max, Events* page) {
  auto takes = [&](const v1::WatchEvent& event) {
    ChangePoint point = PointOf(event);
    return point.at == at && point < upto;
  };
  size_t bytes = 0;
  for (const auto& [group, part] : parts_) {
    for (const v1::WatchEvent& event : part.events) {
      if (!takes(event)) break;
      bytes += BytesOf(event);
    }
  }
  if (!page->empty() && bytes > bytes_max) return ChangePoint{at, ""};
  bytes = 0;
  while (true) {
    Part* next = nullptr;
    for (auto& [group, part] : parts_) {
      if (part.events.empty() || !takes(part.events.front())) continue;
      if (next == nullptr || part.events.front().key() < next->events.front().key()) next = &part;
    }
    if (next == nullptr) return std::nullopt;
    v1::WatchEvent& event = next->events.front();
    if (bytes != 0 && bytes + BytesOf(event) > bytes_max) return PointOf(event);
    bytes += BytesOf(event);
    next->bytes -= BytesOf(event);
    page->Add()->Swap(&event);
    next->events.pop_front();
  }
}

void WatchReader::Tell(const ChangePoint& upto) {
  size_t bytes_max = request_.page_bytes() == 0 ? budgets_.message_bytes : request_.page_bytes();
  v1::WatchResponse page;
  ChangePoint end = upto;
  size_t bytes = 0;
  while (true) {
    ChangePoint first = upto;
    for (const auto& [group, part] : parts_) {
      if (!part.events.empty()) first = std::min(first, PointOf(part.events.front()));
    }
    if (first >= upto) break;
    if (bytes >= bytes_max) {
      end = {first.at, ""};
      break;
    }
    int before = page.events_size();
    auto cut =
        TakeTimestamp(first.at, upto, kMessageBytesUsual - std::min(bytes, kMessageBytesUsual),
                      page.mutable_events());
    for (int i = before; i < page.events_size(); ++i) bytes += BytesOf(page.events(i));
    if (cut) {
      end = *cut;
      break;
    }
  }
  told_ = std::max(told_, end);
  page.set_resolved(told_.resolved().value());
  page.set_resume(Encode(told_));
  page.set_searching(std::exchange(searching_, false));
  Finish(std::move(page));
}

}  // namespace kvd::watch
