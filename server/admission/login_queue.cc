#include "server/admission/login_queue.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/base/check.h"
#include "proto/types/error.h"

namespace kvd::admission {

void LoginQueue::Add(Attempt attempt, Done done) {
  if (running_ != nullptr && !attempt.digest.empty() &&
      running_->attempt.digest == attempt.digest && running_->attempt.host == attempt.host &&
      running_->attempt.user == attempt.user) {
    running_->callers.push_back(std::move(done));
    return;
  }
  Host& host = hosts_.try_emplace(attempt.host, Host{.turn = ++turns_}).first->second;
  auto& checks = host.users.try_emplace(attempt.user, User{.turn = turns_}).first->second.checks;
  auto check = std::ranges::find_if(checks, [&](const Check& other) {
    return !attempt.digest.empty() && other.attempt.digest == attempt.digest;
  });
  if (check == checks.end())
    check = checks.insert(check, {std::move(attempt), loop_->Now() + kWaitMax, {}});
  check->callers.push_back(std::move(done));
  StartNext();
}

void LoginQueue::Expire(MonotonicTime now, const absl::Status& error) {
  std::list<Check> expired;
  for (auto& [address, host] : hosts_) {
    for (auto& [name, user] : host.users) {
      while (!user.checks.empty() && user.checks.front().deadline <= now)
        expired.splice(expired.end(), user.checks, user.checks.begin());
    }
    std::erase_if(host.users, [now](const auto& user) {
      return user.second.checks.empty() && user.second.not_before <= now;
    });
  }
  std::erase_if(hosts_, [](const auto& host) { return host.second.users.empty(); });
  for (const Check& check : expired) {
    for (const Done& done : check.callers) done(error);
  }
}

void LoginQueue::StartNext() {
  if (std::exchange(checking_, true)) return;
  MonotonicTime now = loop_->Now(), wake_at = MonotonicTime::max();
  Expire(now, BusyError("too many password checks are pending", 500));
  Host* next_host = nullptr;
  User* next = nullptr;
  for (auto& [address, host] : hosts_) {
    for (auto& [name, user] : host.users) {
      if (user.checks.empty()) continue;
      if (user.not_before > now) {
        wake_at = std::min(wake_at, user.not_before);
      } else if (next == nullptr ||
                 std::pair(host.turn, user.turn) < std::pair(next_host->turn, next->turn)) {
        next_host = &host;
        next = &user;
      }
    }
  }
  if (next == nullptr) {
    checking_ = false;
    if (wake_at != MonotonicTime::max())
      cooldown_ = loop_->After(wake_at - now, [this] { StartNext(); });
    return;
  }
  next_host->turn = next->turn = ++turns_;
  auto check = std::make_shared<Check>(std::move(next->checks.front()));
  next->checks.pop_front();
  KVD_CHECK(running_ == nullptr && !check->callers.empty());
  running_ = check;
  std::exchange(check->attempt.check, nullptr)([this, check](const absl::Status& result) {
    if (absl::IsUnauthenticated(result))
      hosts_[check->attempt.host].users[check->attempt.user].not_before = loop_->Now() + kCooldown;
    running_.reset();
    for (const Done& done : check->callers) done(result);
    checking_ = false;
    StartNext();
  });
}

void LoginQueue::Stop(const absl::Status& reason) {
  cooldown_.reset();
  Expire(MonotonicTime::max(), reason);
}

}  // namespace kvd::admission
