#include "proto/network/grpc/transfer_probe.h"

#include <algorithm>

#include "kvd/v1/kv.grpc.pb.h"

namespace kvd::client {
namespace {

// A transfer that is shorter causes no probe.
constexpr Duration kProbeInterval = milliseconds(250);

}  // namespace

TransferProbe::Transfer TransferProbe::Begin(uint64_t bytes) {
  const MonotonicTime now = loop_->Now();
  // The transfers share the link, so each one may have to wait for the earlier ones.
  const MonotonicTime start = open_.empty() ? now : std::max(now, open_.back().stuck_at);
  const auto open = open_.insert(
      open_.end(), {now, std::min(start + TransferTimeMax(bytes), now + kTransferTimeMax)});
  ProbeLater();
  return {&*open, [self = shared_from_this(), open](void*) { self->open_.erase(open); }};
}

void TransferProbe::Stop() {
  stopped_ = true;
  timer_ = nullptr;
  if (probe_ != nullptr) probe_->TryCancel();
}

void TransferProbe::ProbeLater() {
  if (stopped_ || open_.empty() || timer_ != nullptr || probe_ != nullptr) return;
  timer_ = loop_->After(kProbeInterval, [this] { Probe(); });
}

void TransferProbe::Probe() {
  timer_ = nullptr;
  const MonotonicTime now = loop_->Now();
  auto is_slow = [now](const Open& open) {
    return open.began + kProbeInterval <= now && now < open.stuck_at;
  };
  if (std::ranges::none_of(open_, is_slow)) return ProbeLater();
  struct Call {
    grpc::ClientContext context;
    v1::LocateResponse response;
    grpc::Status status;
  };
  auto call = std::make_shared<Call>();
  call->context.set_deadline(std::chrono::steady_clock::now() + kConnectMax);
  probe_ = &call->context;
  v1::LocateRequest request;
  request.set_limit(1);
  auto finished = [self = shared_from_this(), call](bool) {
    self->probe_ = nullptr;
    // Every error of a store has details.
    if (call->status.ok() || !call->status.error_details().empty())
      self->alive_at_ = self->loop_->Now();
    self->ProbeLater();
  };
  v1::Kv::Stub(channel_.Get(now))
      .AsyncLocate(probe_, request, loop_->queue())
      ->Finish(&call->response, &call->status, loop_->StreamTag(std::move(finished)));
}

}  // namespace kvd::client
