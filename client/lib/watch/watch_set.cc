#include "client/lib/watch/watch_set.h"

#include <algorithm>
#include <utility>

#include "client/lib/watch/watch_messages.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/error_rules.h"

namespace kvd::client {
namespace {

// So many watches get a progress report every second, which shows that the store is alive. The
// others get one every two seconds.
constexpr size_t kFrequentWatchesMax = 8;
constexpr Duration kWatchSilenceMax = std::chrono::seconds(10);
// The timeout of a first response doubles whenever it expires: it needs every group's leader.
constexpr Duration kOpenTimeoutMin = std::chrono::seconds(1);
constexpr Duration kOpenTimeoutMax = std::chrono::seconds(8);
constexpr Duration kWatchRetryDelay = milliseconds(50);
constexpr Duration kSilenceCheckInterval = milliseconds(500);
// One failing watch moves the others to another store at most this often.
constexpr Duration kStoreChangeInterval = std::chrono::seconds(2);

bool MayResume(const absl::Status& status) { return status.ok() || IsResumable(status); }

}  // namespace

WatchSet::WatchSet(std::shared_ptr<CqLoop> loop, std::vector<std::string> addresses,
                   uint64_t cluster_id, Security security, const SharedChoice& choice)
    : loop_(std::move(loop)),
      security_(std::move(security)),
      stores_(std::move(addresses), cluster_id),
      surveys_(loop_.get(), /*sealed=*/false, ForEachAddress(security_)),
      open_timeout_(kOpenTimeoutMin) {
  if (choice != nullptr)
    surveyor_.emplace(loop_.get(), &surveys_, choice, [this] { OnSurveyed(); });
}

WatchSet::~WatchSet() { Disconnect(); }

void WatchSet::Add(uint64_t key, v1::WatchRequest request, std::shared_ptr<WatchFeed> feed) {
  Watch& watch = watches_[key];
  watch.key = key;
  watch.request = std::move(request);
  watch.feed = std::move(feed);
  Advance(watch);
}

void WatchSet::Continue(uint64_t key) {
  if (auto it = watches_.find(key); it != watches_.end()) Advance(it->second);
}

void WatchSet::Remove(uint64_t key) {
  auto it = watches_.find(key);
  if (it == watches_.end()) return;
  Stop(it->second);
  watches_.erase(it);
  if (watches_.empty()) open_timeout_ = kOpenTimeoutMin;
}

void WatchSet::Advance(Watch& watch) {
  if (!watch.feed->HasRoom() || !watch.refusal.ok()) return;
  if (watch.id == 0) {
    if (link_ == nullptr && retry_ != nullptr) return;
    if (!FollowChoice()) return;
    if (link_ == nullptr) Connect();
    if (binding_.cluster) watch.request.mutable_header()->set_cluster_id(binding_.cluster.value());
    watch.id = ++last_id_;
    watch.responded = false;
    watch.unacknowledged = 0;
    watch.active_at = loop_->Now();
    started_[watch.id] = &watch;
    watch.request.set_progress_ms(started_.size() <= kFrequentWatchesMax ? 1000 : 2000);
    link_->Start(watch.id, watch.request);
  } else if (watch.unacknowledged >= kMultiWatchWindow / 2) {
    watch.active_at = loop_->Now();
    for (; watch.unacknowledged > 0; --watch.unacknowledged) link_->Acknowledge(watch.id);
  }
}

void WatchSet::AdvanceAll() {
  for (auto& [key, watch] : watches_) Advance(watch);
}

void WatchSet::Stop(Watch& watch) {
  if (started_.erase(watch.id) != 0) link_->Cancel(watch.id);
  watch.id = 0;
}

void WatchSet::OnResponse(uint64_t id, const v1::WatchResponse& response) {
  liveness_.reset();
  // The other watches have waited behind a large message.
  if (std::exchange(announced_until_, std::nullopt)) {
    for (auto& [other, watch] : started_) watch->active_at = loop_->Now();
  }
  auto it = started_.find(id);
  if (it == started_.end()) return;
  Watch& watch = *it->second;
  watch.active_at = loop_->Now();
  if (!std::exchange(watch.responded, true)) last_opened_ = watch.active_at;
  bool from_now = watch.request.after() == 0 && watch.request.resume().empty();
  uint64_t start_max = watch.feed->start_max();
  if (from_now && start_max != 0 && start_max < response.resolved()) {
    watch.request.set_after(start_max);
    Stop(watch);
    return Advance(watch);
  }
  absl::StatusOr<Changes> changes = ChangesOf(response, watch.request.keys_only());
  bool valid = changes.ok();
  watch.feed->Give(std::move(changes));
  if (!valid) return Remove(watch.key);
  watch.request.clear_after();
  watch.request.set_resume(response.resume());
  ++watch.unacknowledged;
  Advance(watch);
}

void WatchSet::OnAnnounced(uint64_t bytes) {
  announced_until_ = loop_->Now() + TransferTimeMax(bytes);
}

void WatchSet::OnWatchEnded(uint64_t id, const absl::Status& status) {
  auto it = started_.find(id);
  if (it == started_.end()) return;
  Watch& watch = *it->second;
  // The stream's token was accepted before. A new stream has a new one.
  if (absl::IsUnauthenticated(status) && last_opened_ != kLongAgo) return ChangeStore();
  if (surveyor_ && binding_.has_others && MayMeanFailover(status)) {
    watch.refusal = status;
    Stop(watch);
    return surveyor_->Demand();
  }
  if (!MayResume(status)) {
    watch.feed->Give(status);
    Remove(watch.key);
    if (watches_.empty()) Disconnect();
    return;
  }
  Stop(watch);
  bool overdue = loop_->Now() >= connected_at_ + kStoreChangeInterval;
  started_.empty() || (overdue && !absl::IsResourceExhausted(status)) ? ChangeStore() : RetrySoon();
}

void WatchSet::OnLinkEnded(const absl::Status& status) {
  if (absl::IsUnimplemented(status)) {
    for (auto& [id, watch] : std::exchange(started_, {})) watch->id = 0;
    link_ = OpenSingleWatchLink({loop_, this},
                                [this] { return MakeChannel(stores_.current(), security_); });
    return AdvanceAll();
  }
  ChangeStore();
  if (MayResume(status)) return;
  for (auto& [key, watch] : std::exchange(watches_, {})) watch.feed->Give(status);
}

void WatchSet::Connect() {
  channel_ = MakeChannel(stores_.current(), security_);
  stores_.Refresh(loop_, channel_);
  link_ = OpenMultiWatchLink({loop_, this}, channel_);
  connected_at_ = loop_->Now();
  last_opened_ = kLongAgo;
  CheckLiveness();
  check_ = loop_->After(kSilenceCheckInterval, [this] { CheckSilence(); });
}

void WatchSet::Disconnect() {
  for (auto& [id, watch] : std::exchange(started_, {})) watch->id = 0;
  if (link_ != nullptr) link_->Close();
  link_ = nullptr;
  channel_ = nullptr;
  announced_until_.reset();
  check_ = nullptr;
  liveness_poll_ = nullptr;
  liveness_.reset();
}

void WatchSet::ChangeStore() {
  Disconnect();
  stores_.Advance();
  if (surveyor_ && binding_.has_others) surveyor_->Suspect();
  RetrySoon();
}

void WatchSet::RetrySoon() {
  if (retry_ != nullptr) return;
  retry_ = loop_->After(kWatchRetryDelay, [this] {
    retry_ = nullptr;
    AdvanceAll();
  });
}

void WatchSet::CheckLiveness() {
  if (!liveness_) liveness_.emplace(stores_.current(), stores_.addresses(), security_);
  if (liveness_->IsFrozen()) return ChangeStore();
  liveness_poll_ = loop_->After(LivenessCheck::kPollInterval, [this] { CheckLiveness(); });
}

void WatchSet::CheckSilence() {
  if (watches_.empty()) return Disconnect();
  MonotonicTime now = loop_->Now();
  if (surveyor_ && binding_.has_others) surveyor_->Refresh();
  if (FollowChoice() && link_ == nullptr) return;
  for (const auto& [id, watch] : started_) {
    if (announced_until_ && now < *announced_until_) break;
    // Many watches take a while to open: the store is silent only if none does.
    if (!watch->responded && now >= std::max(watch->active_at, last_opened_) + open_timeout_) {
      open_timeout_ = std::min(2 * open_timeout_, kOpenTimeoutMax);
      return ChangeStore();
    }
    if (watch->unacknowledged < kMultiWatchWindow && now >= watch->active_at + kWatchSilenceMax)
      return ChangeStore();
  }
  stores_.Refresh(loop_, channel_);
  check_ = loop_->After(kSilenceCheckInterval, [this] { CheckSilence(); });
}

bool WatchSet::FollowChoice() {
  if (!surveyor_) return true;
  if (surveyor_->choice().generation() != binding_.generation) {
    const ClusterId before = binding_.cluster;
    binding_ = surveyor_->choice().binding();
    Disconnect();
    stores_.Reset(binding_.addresses, binding_.cluster.value());
    if (binding_.cluster != before) {
      for (auto& [key, watch] : watches_) watch.refusal = absl::OkStatus();
    }
    loop_->Post(lifetime_.Bind([this] { AdvanceAll(); }));
  }
  if (!binding_.chosen) surveyor_->Demand();
  return binding_.chosen;
}

void WatchSet::OnSurveyed() {
  const Binding next = surveyor_->choice().binding();
  std::vector<uint64_t> ended;
  for (auto& [key, watch] : watches_) {
    const absl::Status refusal = std::exchange(watch.refusal, {});
    if (refusal.ok() || next.Repeats(refusal, binding_.cluster, stores_.current())) continue;
    watch.feed->Give(refusal);
    ended.push_back(key);
  }
  for (uint64_t key : ended) Remove(key);
  if (next.generation == binding_.generation) binding_ = next;
  if (!watches_.empty() && FollowChoice()) AdvanceAll();
}

}  // namespace kvd::client
