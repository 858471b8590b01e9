#include "client/lib/kv/lease_keeping.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace kvd::client {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kAgainAfter{100};
constexpr milliseconds kCheckKeysEvery{500};
constexpr size_t kKeysPerRead = 256;
constexpr milliseconds kIdleMax{2'000};
// The stores may keep a record for each key that a lease has had, and delete them all at its end.
constexpr int kHoldsPerLeaseMax = 1'000;

// The store's clock may run faster than this one.
milliseconds CertainPart(milliseconds ttl) { return ttl - ttl / 20; }

}  // namespace

void LeaseKeeping::Add(uint64_t id, const LeaseOptions& options, Clock::time_point asked) {
  std::lock_guard lock(mutex_);
  LoseAllIfForced();
  leases_[id] = {options.ttl, options.on_lost, asked + options.ttl / 3,
                 asked + CertainPart(options.ttl)};
  changed_.notify_all();
}

// The new primary may have a lease, but lack the writes that were made under it.
void LeaseKeeping::LoseAllIfForced() {
  const uint64_t moves = choice_ == nullptr ? 0 : choice_->forced_moves();
  if (std::exchange(forced_moves_, moves) == moves) return;
  for (auto& [id, lease] : leases_) {
    lease.lost = true;
    lease.until = Clock::time_point();
  }
  changed_.notify_all();
}

void LeaseKeeping::Remove(uint64_t id) {
  std::lock_guard lock(mutex_);
  leases_.erase(id);
}

LeaseKeeping::Clock::time_point LeaseKeeping::HeldUntil(uint64_t id) {
  std::lock_guard lock(mutex_);
  LoseAllIfForced();
  auto lease = leases_.find(id);
  return lease == leases_.end() ? Clock::time_point() : lease->second.until;
}

void LeaseKeeping::DependOn(uint64_t id, KeyVersion key) {
  std::lock_guard lock(mutex_);
  auto lease = leases_.find(id);
  if (lease == leases_.end()) return;
  lease->second.depends_on = std::move(key);
  check_keys_at_ = std::min(check_keys_at_, Clock::now() + kCheckKeysEvery);
  if (check_keys_at_ < wakes_at_) changed_.notify_all();
}

bool LeaseKeeping::SetOnLost(uint64_t id, std::function<void()> on_lost) {
  std::lock_guard lock(mutex_);
  auto lease = leases_.find(id);
  if (lease == leases_.end()) return false;
  const bool holds = Clock::now() < lease->second.until;
  if (holds || on_lost == nullptr) lease->second.on_lost.swap(on_lost);
  return holds;
}

bool LeaseKeeping::MakeIdle(uint64_t id) {
  if (!SetOnLost(id, nullptr)) return false;
  std::lock_guard lock(mutex_);
  auto lease = leases_.find(id);
  if (pool_closed_ || lease == leases_.end() || ++lease->second.holds >= kHoldsPerLeaseMax)
    return false;
  lease->second.depends_on = {};
  idle_.push_back({id, Clock::now() + kIdleMax});
  if (idle_.front().until < wakes_at_) changed_.notify_all();
  return true;
}

uint64_t LeaseKeeping::TakeIdle(milliseconds ttl) {
  std::lock_guard lock(mutex_);
  LoseAllIfForced();
  const Clock::time_point now = Clock::now();
  // The most recent one, so that surplus leases stay idle and are revoked.
  auto found = std::find_if(idle_.rbegin(), idle_.rend(), [&](const Idle& idle) {
    auto lease = leases_.find(idle.id);
    return lease != leases_.end() && lease->second.ttl == ttl &&
           lease->second.until > now + ttl / 2;
  });
  if (found == idle_.rend()) return 0;
  const uint64_t id = found->id;
  idle_.erase(std::prev(found.base()));
  return id;
}

void LeaseKeeping::ClosePool() {
  std::unique_lock lock(mutex_);
  pool_closed_ = true;
  RevokeIdle(Clock::time_point::max(), &lock);
}

void LeaseKeeping::RevokeIdle(Clock::time_point time, std::unique_lock<std::mutex>* lock) {
  while (!idle_.empty() && idle_.front().until <= time) {
    const uint64_t id = idle_.front().id;
    idle_.pop_front();
    leases_.erase(id);
    lock->unlock();
    revoke_(id);
    lock->lock();
  }
}

void LeaseKeeping::Stop() {
  std::lock_guard lock(mutex_);
  stopped_ = true;
  changed_.notify_all();
}

void LeaseKeeping::Join() {
  thread_.get_id() == std::this_thread::get_id() ? thread_.detach() : thread_.join();
}

void LeaseKeeping::KeepDue(std::unique_lock<std::mutex>* lock) {
  v1::LeaseRequest request;
  request.set_action(v1::LeaseRequest::KEEP_ALIVE);
  Clock::time_point asked = Clock::now();
  milliseconds deadline = milliseconds::max();
  for (const auto& [id, lease] : leases_) {
    // Also of leases that are not due: their renewal must not wait for this request.
    deadline = std::min(deadline, lease.ttl / 3);
    if (lease.next > asked + lease.ttl / 10) continue;
    request.add_lease_ids(id);
    if (request.lease_ids_size() == 10'000) break;
  }
  if (!request.lease_ids().empty()) Renew(request, deadline, lock);
}

void LeaseKeeping::Renew(const v1::LeaseRequest& request, milliseconds deadline,
                         std::unique_lock<std::mutex>* lock) {
  Clock::time_point asked = Clock::now();
  lock->unlock();
  auto answer = ask_(request, deadline);
  lock->lock();
  // One lease that the user may no longer renew must not make the others expire.
  if (absl::IsPermissionDenied(answer.status()) && request.lease_ids_size() > 1) {
    auto middle = request.lease_ids().begin() + request.lease_ids_size() / 2;
    v1::LeaseRequest half;
    half.set_action(v1::LeaseRequest::KEEP_ALIVE);
    half.mutable_lease_ids()->Assign(request.lease_ids().begin(), middle);
    Renew(half, deadline, lock);
    half.mutable_lease_ids()->Assign(middle, request.lease_ids().end());
    return Renew(half, deadline, lock);
  }
  if (!answer.ok()) {
    for (uint64_t id : request.lease_ids()) {
      auto lease = leases_.find(id);
      if (lease != leases_.end()) lease->second.next = Clock::now() + kAgainAfter;
    }
    return;
  }
  for (const auto& told : answer->leases()) {
    auto lease = leases_.find(told.lease_id());
    if (lease == leases_.end()) continue;
    bool ended = told.ttl_ms() == 0 || lease->second.lost;
    lease->second.next = asked + lease->second.ttl / 3;
    lease->second.until = ended ? Clock::time_point() : asked + CertainPart(lease->second.ttl);
  }
}

void LeaseKeeping::CheckKeys(std::unique_lock<std::mutex>* lock) {
  if (Clock::now() < check_keys_at_) return;
  std::vector<std::vector<std::pair<uint64_t, KeyVersion>>> reads;
  for (const auto& [id, lease] : leases_) {
    if (lease.depends_on.key.empty()) continue;
    if (reads.empty() || reads.back().size() == kKeysPerRead) reads.emplace_back();
    reads.back().emplace_back(id, lease.depends_on);
  }
  check_keys_at_ = reads.empty() ? Clock::time_point::max() : Clock::now() + kCheckKeysEvery;
  lock->unlock();
  for (auto& leases : reads) {
    std::vector<std::string> keys;
    keys.reserve(leases.size());
    for (const auto& [id, depends_on] : leases) keys.push_back(depends_on.key);
    read_(keys, [this, leases = std::move(leases)](const auto& read) { OnKeysRead(leases, read); });
  }
  lock->lock();
}

void LeaseKeeping::OnKeysRead(const std::vector<std::pair<uint64_t, KeyVersion>>& leases,
                              const v1::MultiGetResponse& read) {
  if (static_cast<size_t>(read.items_size()) != leases.size()) return;
  std::lock_guard lock(mutex_);
  auto item = read.items().begin();
  for (const auto& [id, expected] : leases) {
    bool intact = item++->version().version() == expected.version;
    auto lease = leases_.find(id);
    if (intact || lease == leases_.end() || lease->second.depends_on != expected) continue;
    lease->second.lost = true;
    lease->second.until = Clock::time_point();
    changed_.notify_all();
  }
}

void LeaseKeeping::DropEnded(std::unique_lock<std::mutex>* lock) {
  LoseAllIfForced();
  std::vector<std::function<void()>> lost;
  for (auto it = leases_.begin(); it != leases_.end();) {
    bool ended = it->second.until <= Clock::now();
    if (ended) lost.push_back(std::move(it->second.on_lost));
    it = ended ? leases_.erase(it) : std::next(it);
  }
  lock->unlock();
  for (auto& tell : lost) {
    if (tell) tell();
  }
  lock->lock();
}

void LeaseKeeping::Run() {
  std::unique_lock lock(mutex_);
  while (!stopped_) {
    KeepDue(&lock);
    CheckKeys(&lock);
    DropEnded(&lock);
    RevokeIdle(Clock::now(), &lock);
    Clock::time_point next = check_keys_at_;
    if (!idle_.empty()) next = std::min(next, idle_.front().until);
    for (const auto& [id, lease] : leases_) next = std::min({next, lease.next, lease.until});
    if (stopped_) return;
    wakes_at_ = next;
    if (next == Clock::time_point::max()) {
      changed_.wait(lock);
    } else {
      changed_.wait_until(lock, next);
    }
  }
}

}  // namespace kvd::client
