#include "client/lib/connection/liveness_check.h"

#include <algorithm>
#include <utility>

namespace kvd::client {
namespace {

// Longer than the interval of a watch's progress reports, so that a healthy watch causes no probe.
constexpr std::chrono::milliseconds kSilenceBeforeProbe{1300};
constexpr std::chrono::milliseconds kProbePatience{800};
constexpr std::chrono::milliseconds kReferenceDelay{150};
constexpr size_t kReferencesMax = 3;

bool IsConnected(const std::shared_ptr<grpc::Channel>& channel) {
  return channel->GetState(/*try_to_connect=*/true) == GRPC_CHANNEL_READY;
}

}  // namespace

LivenessCheck::LivenessCheck(std::string address, const std::vector<std::string>& stores,
                             Security security)
    : address_(std::move(address)), security_(std::move(security)) {
  // The last addresses were discovered most recently.
  for (auto it = stores.rbegin(); it != stores.rend() && others_.size() < kReferencesMax; ++it) {
    if (*it != address_) others_.push_back(*it);
  }
}

void LivenessCheck::Reset() {
  since_ = Clock::now();
  probe_ = nullptr;
  references_.clear();
  verdict_at_.reset();
}

void LivenessCheck::Adopt(std::shared_ptr<grpc::Channel> connecting) {
  Reset();
  probe_ = std::move(connecting);
  patience_ = kConnectPatience;
}

bool LivenessCheck::IsFrozen() {
  if (!enabled()) return false;
  if (probe_ == nullptr) {
    if (Clock::now() < since_ + kSilenceBeforeProbe) return false;
    Adopt(MakeChannel(address_, security_));
    patience_ = kProbePatience;
  }
  // A store that refuses new connections may still finish its calls.
  if (IsConnected(probe_) || probe_->GetState(false) == GRPC_CHANNEL_TRANSIENT_FAILURE) {
    Reset();
    return false;
  }
  Clock::duration waited = Clock::now() - since_;
  if (references_.empty() && waited >= kReferenceDelay) {
    for (const std::string& other : others_) references_.push_back(MakeChannel(other, security_));
  }
  if (!verdict_at_ && std::any_of(references_.begin(), references_.end(), IsConnected))
    verdict_at_ = since_ + std::max(patience_, 2 * waited);
  return verdict_at_ && Clock::now() >= *verdict_at_;
}

CallWatchdog::CallWatchdog(LivenessCheck check, grpc::ClientContext* call) {
  if (!check.enabled()) return;
  auto poll = [this, call, check = std::move(check)]() mutable {
    cancelled_ = cancelled_ || check.IsFrozen();
    if (cancelled_) call->TryCancel();
  };
  thread_.emplace(LivenessCheck::kPollInterval, LivenessCheck::kPollInterval, std::move(poll));
}

grpc::Status CallWatchdog::Finish(const grpc::Status& status) {
  thread_.reset();
  bool frozen = cancelled_ && status.error_code() == grpc::StatusCode::CANCELLED;
  return frozen ? LivenessCheck::FrozenError() : status;
}

}  // namespace kvd::client
