#include "client/lib/connection/any_store.h"

#include <algorithm>
#include <thread>

#include "proto/foundation/base/status_message.h"
#include "proto/foundation/runtime/grpc/channel.h"
#include "proto/network/grpc/grpc_network.h"
#include "proto/types/error.h"
#include "proto/types/error_rules.h"

namespace kvd::client {
namespace {

using std::chrono::steady_clock;

// Until when one of so many tries may take, if they share what is left until `end`.
AnyStore::Time ShareOf(AnyStore::Time end, size_t tries) {
  AnyStore::Time now = steady_clock::now();
  return now + (end - now) / static_cast<int64_t>(tries);
}

}  // namespace

AnyStore::~AnyStore() {
  if (!process_.forked()) return;
  MutexLock lock(&mutex_);
  // Never destroyed: it would close the parent's connection.
  new std::shared_ptr<grpc::Channel>(std::move(kept_));
}

absl::Status AnyStore::Try(const Attempt& attempt, Time end, const CallOptions& options) {
  if (process_.forked()) return process_.Check();
  constexpr std::chrono::milliseconds kPause(100);
  absl::Status last;
  bool any_responded = false;
  do {
    size_t all = Next().second;
    for (size_t tried = 0; tried < all; ++tried) {
      std::string address = Next().first;
      Time until = ShareOf(end, all - tried);
      until = std::min<Time>(end, std::max<Time>(until, steady_clock::now() + options.takes));
      auto channel = Connect(address, until);
      absl::Status status = absl::UnavailableError("the store is unreachable");
      if (channel != nullptr) {
        status = FromGrpc(attempt(channel, until));
        if (!ShouldChangeStore(status)) {
          Keep(address, channel);
          if (ReasonOf(status) != ErrorReason::kRateLimited) return status;
          last = status;
          any_responded = true;
          break;
        }
      }
      absl::Status failed = WithPrefix(status, address, ": ");
      // A store that does not lead has done nothing.
      bool begun = channel != nullptr && ReasonOf(status) != ErrorReason::kNotLeader;
      if (!options.repeatable && begun) return failed;
      bool responded = channel != nullptr && absl::IsUnavailable(status);
      // A store's own error names the cause, which a store that is down cannot.
      if (responded || !any_responded) last = failed;
      any_responded = any_responded || responded;
      Leave(address);
    }
    std::this_thread::sleep_for(kPause);
  } while (steady_clock::now() < end);
  return last;
}

std::shared_ptr<grpc::Channel> AnyStore::Connect(const std::string& address, Time until) {
  // A store that is there accepts at once, wherever it is.
  constexpr std::chrono::seconds kConnectMax(3);
  std::shared_ptr<grpc::Channel> channel;
  {
    MutexLock lock(&mutex_);
    if (address == addresses_[first_]) channel = kept_;
  }
  if (channel == nullptr) channel = MakeChannel(address, security_);
  Time limit = std::min<Time>(until, steady_clock::now() + kConnectMax);
  auto state = channel->GetState(/*try_to_connect=*/true);
  LivenessCheck check = NewLivenessCheck();
  check.Adopt(channel);
  while (state != GRPC_CHANNEL_READY) {
    // One that refuses is not waited for.
    if (state == GRPC_CHANNEL_TRANSIENT_FAILURE || state == GRPC_CHANNEL_SHUTDOWN) return nullptr;
    if (steady_clock::now() >= limit || check.IsFrozen()) return nullptr;
    channel->WaitForStateChange(
        state, std::min<Time>(limit, steady_clock::now() + LivenessCheck::kPollInterval));
    state = channel->GetState(/*try_to_connect=*/true);
  }
  return channel;
}

LivenessCheck AnyStore::NewLivenessCheck(std::string address) {
  MutexLock lock(&mutex_);
  return {std::move(address), addresses_, security_};
}

std::pair<std::string, size_t> AnyStore::Next() {
  MutexLock lock(&mutex_);
  return {addresses_[first_], addresses_.size()};
}

void AnyStore::Keep(const std::string& address, const std::shared_ptr<grpc::Channel>& channel) {
  MutexLock lock(&mutex_);
  if (address == addresses_[first_]) kept_ = channel;
}

void AnyStore::Leave(const std::string& address) {
  MutexLock lock(&mutex_);
  // Else another thread has done it.
  if (address != addresses_[first_]) return;
  first_ = (first_ + 1) % addresses_.size();
  kept_ = nullptr;
}

void AnyStore::Skip() { Leave(Next().first); }

void AnyStore::Add(const std::vector<std::string>& addresses) {
  MutexLock lock(&mutex_);
  for (const std::string& address : addresses) {
    bool known = std::find(addresses_.begin(), addresses_.end(), address) != addresses_.end();
    if (!known) addresses_.push_back(address);
  }
}

}  // namespace kvd::client
