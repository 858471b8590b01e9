#include "server/cluster/routing/group_caller.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/runtime/running_loop.h"
#include "proto/types/error_rules.h"
#include "shardctrler/state/types.h"

namespace kvd::node {
namespace {

constexpr Duration kCallTick = milliseconds(250);
// A former leader that is still running responds within so many ticks.
constexpr int kCallTicksMin = 6;

}  // namespace

StoreDone GroupCaller::Guard(StoreDone done) const { return lifetime_.Bind(std::move(done)); }

void GroupCaller::ToAddress(const std::string& address, wire::StoreRequest request,
                            Duration timeout, StoreDone done) {
  KVD_CHECK_LOOP(loop_);
  request.set_cluster_id(cluster_.value());
  if (who_) who_(request.mutable_who());
  caller_->Call(address, std::move(request), timeout, Guard(std::move(done)));
}

void GroupCaller::ToStore(StoreId store, wire::StoreRequest request, Duration timeout,
                          StoreDone done) {
  KVD_CHECK_LOOP(loop_);
  request.set_cluster_id(cluster_.value());
  request.set_store_id(store.value());
  if (who_) who_(request.mutable_who());
  StoreDone guarded = Guard(std::move(done));
  if (store == self_) {
    loop_->Post(lifetime_.Bind(
        [this, request = std::move(request), guarded = std::move(guarded)]() mutable {
          here_(std::move(request), std::move(guarded));
        }));
    return;
  }
  std::string address = routing_->AddressOf(store);
  if (address.empty()) {
    return guarded(absl::UnavailableError(
        absl::StrCat("the address of store ", store.value(), " is not known")));
  }
  caller_->Call(address, std::move(request), timeout, std::move(guarded));
}

void GroupCaller::ToLeader(GroupId group, wire::StoreRequest request, Duration timeout,
                           StoreDone done, bool once) {
  auto search = std::make_shared<Search>();
  search->group = group;
  search->request = std::move(request);
  search->timeout = timeout;
  search->done = std::move(done);
  search->once = once;
  search->last = absl::UnavailableError(
      absl::StrCat("the location of group ", group.value(), " is not known"));
  if (once && group == shardctrler::kControllerGroup) return ProbeController(search);
  Try(search);
}

// A request that is sent to a leader that has just died has an unknown outcome. A read can be
// repeated, so it finds the live leader first.
void GroupCaller::ProbeController(const std::shared_ptr<Search>& search) {
  wire::StoreRequest read;
  read.mutable_list_settings();
  ToLeader(search->group, std::move(read), search->timeout, [this, search](const auto& response) {
    if (!response.ok()) return search->done(NotLeaderError(search->group, StoreId(), ""));
    search->hint = routing_->LeaderOf(search->group);
    Try(search);
  });
}

// Each store once: where it was said to be, where it is believed to be, whoever has a replica; and
// then any other one, which may know more, as all have moved while this store was away.
StoreId GroupCaller::NextFor(const Search& search) const {
  std::vector<StoreId> candidates = {search.hint, leader_here_(search.group),
                                     routing_->LeaderOf(search.group)};
  auto members = routing_->groups().find(search.group);
  if (members != routing_->groups().end()) {
    for (const client::Routing::Member& m : members->second) candidates.push_back(m.store);
  }
  const auto& stores = routing_->stores();
  auto next = stores.upper_bound(self_);
  for (size_t i = 0; i < stores.size(); ++i, ++next) {
    if (next == stores.end()) next = stores.begin();
    if (!next->second.gone) candidates.push_back(next->first);
  }
  for (StoreId store : candidates) {
    if (store && !search.asked.contains(store)) return store;
  }
  return StoreId();
}

StoreId GroupCaller::BelievedLeader(GroupId group) const {
  StoreId leader = leader_here_(group);
  return leader ? leader : routing_->LeaderOf(group);
}

StoreDone GroupCaller::UntilDeposed(const Search& search, StoreId store, StoreDone done) {
  if (search.once || store == self_ || search.timeout <= kCallTick * kCallTicksMin ||
      lifetime_.ended())
    return done;
  auto call = std::make_shared<Call>(
      Call{search.group, store, BelievedLeader(search.group), std::move(done)});
  calls_.push_back(call);
  if (timer_ == nullptr) timer_ = loop_->After(kCallTick, [this] { AbandonDeposed(); });
  return [call](absl::StatusOr<wire::StoreResponse> answer) {
    if (call->done) std::exchange(call->done, nullptr)(std::move(answer));
  };
}

void GroupCaller::AbandonDeposed() {
  std::vector<StoreDone> abandoned;
  std::erase_if(calls_, [&](const std::weak_ptr<Call>& weak) {
    std::shared_ptr<Call> call = weak.lock();
    if (call == nullptr || !call->done) return true;
    if (++call->ticks < kCallTicksMin) return false;
    StoreId leader = BelievedLeader(call->group);
    if (!leader || leader == call->store || leader == call->believed) return false;
    abandoned.push_back(Guard(std::exchange(call->done, nullptr)));
    return true;
  });
  timer_ = calls_.empty() ? nullptr : loop_->After(kCallTick, [this] { AbandonDeposed(); });
  for (const StoreDone& done : abandoned)
    done(absl::DeadlineExceededError("another store has become the leader"));
}

void GroupCaller::Try(const std::shared_ptr<Search>& search) {
  KVD_CHECK_LOOP(loop_);
  constexpr int kUnreachableMax = 2;
  constexpr size_t kAskedMax = 12;
  StoreId store = NextFor(*search);
  if (!store || search->unreachable >= kUnreachableMax || search->asked.size() >= kAskedMax) {
    // Each store that was named as the leader has been asked, or can't be reached.
    if (ReasonOf(search->last) == ErrorReason::kNotLeader)
      search->last = NotLeaderError(search->group, StoreId(), "");
    return search->done(search->last);
  }
  search->asked.insert(store);
  auto done = [this, search, store](absl::StatusOr<wire::StoreResponse> answer) {
    if (answer.ok()) {
      routing_->NoteLeader(search->group, store);
      return search->done(std::move(answer));
    }
    ErrorInfo info = InfoOf(answer.status());
    bool elsewhere = info.reason == ErrorReason::kNotLeader;
    const bool silent = ActionFor(answer.status()) == ErrorAction::kTryAnotherStore;
    // Another cluster may have taken the address of a store that is down.
    bool lost = silent || info.reason == ErrorReason::kOutcomeUnknown ||
                info.reason == ErrorReason::kWrongCluster;
    if (!elsewhere && (!lost || search->once)) return search->done(std::move(answer));
    search->last = answer.status();
    // A bare connection error would seem to be about the store that the client has asked.
    if (silent) {
      search->last = absl::Status(
          answer.status().code(),
          absl::StrCat("no leader of group ", search->group.value(),
                       search->group == shardctrler::kControllerGroup ? " (the controller)" : "",
                       " has responded; store ", store.value(), ": ", answer.status().message()));
    }
    search->hint = info.leader;
    if (lost) ++search->unreachable;
    if (info.leader) routing_->NoteAddress(info.leader, info.leader_address);
    routing_->NoteUnhelpful(search->group, store);
    Try(search);
  };
  ToStore(store, search->request, search->timeout, UntilDeposed(*search, store, std::move(done)));
}

}  // namespace kvd::node
