// Every gRPC channel that a store, the client library or kvctl opens, and deadlines for its calls.
// A channel made elsewhere would lack what is set here: channel_test looks for such.
#pragma once

#include <grpcpp/channel.h>
#include <grpcpp/support/time.h>

#include <chrono>
#include <memory>
#include <string>

#include "proto/foundation/runtime/time.h"

namespace grpc {
class ChannelCredentials;
}

namespace kvd {

// One attempt to connect may take this long: TCP's and HTTP/2's handshakes, two round trips, and
// what a busy host takes to answer. No longer: what a host that was away missed is sent again only
// after ever longer pauses.
inline constexpr std::chrono::milliseconds kConnectMax{5'000};
// Calls to a store that is not connected by then fail, while the attempt goes on: another store may
// answer sooner.
inline constexpr std::chrono::milliseconds kConnectPatience{500};
// A channel that has failed for so long is replaced. gRPC 1.51 waits up to two minutes before it
// looks up a name again that had no address, and, in a client whose wall clock was set back, as
// long as that before it does anything.
inline constexpr std::chrono::milliseconds kChannelRenewal{2'000};

// How channels are secured, and how their caller proves its identity. Thread-safe.
class ChannelSecurity {
 public:
  virtual ~ChannelSecurity() = default;
  // For a new channel to HOST:PORT.
  virtual std::shared_ptr<grpc::ChannelCredentials> CredentialsFor(const std::string& address) = 0;
  // A login is valid in one cluster only. Returns a variant that logs in at each address
  // separately; null if there are no logins.
  virtual std::shared_ptr<ChannelSecurity> SeparateLogins() { return nullptr; }
  // Replaces the shared login by that variant's login at the address.
  virtual void UseLoginAt(const std::string& /*address*/) {}
};
// Null: no TLS.
using Security = std::shared_ptr<ChannelSecurity>;

// For channels to addresses that may belong to several clusters.
inline Security ForEachAddress(const Security& security) {
  const Security separate = security == nullptr ? nullptr : security->SeparateLogins();
  return separate != nullptr ? separate : security;
}

// A keepalive ping waits behind a request of this size, for longer than its timeout if the link is
// slow. Such requests use a channel for uploads, which has a longer timeout.
inline constexpr size_t kUploadBytesMin = 1 << 20;
enum class ChannelUse : uint8_t { kCalls, kUploads };
inline ChannelUse UseFor(size_t request_bytes) {
  return request_bytes < kUploadBytesMin ? ChannelUse::kCalls : ChannelUse::kUploads;
}

// To HOST:PORT, with a connection of its own, and never through a proxy.
std::shared_ptr<grpc::Channel> MakeChannel(const std::string& address, const Security& security,
                                           ChannelUse use = ChannelUse::kCalls);

// The channel to an address, replaced when it is of no more use. One thread.
class SteadyChannel {
 public:
  explicit SteadyChannel(std::string address, Security security = nullptr,
                         ChannelUse use = ChannelUse::kCalls)
      : address_(std::move(address)), security_(std::move(security)), use_(use) {}

  // The channel to use now. Connects if it is not connected.
  const std::shared_ptr<grpc::Channel>& Get(MonotonicTime now);
  // Whether a call would wait for a connection that has been awaited for over kConnectPatience, by
  // what the last Get found. One whose attempt has just failed does not wait: it tells why.
  bool WouldWait(MonotonicTime now) const {
    return state_ == GRPC_CHANNEL_CONNECTING && now - awaited_since_ > kConnectPatience;
  }

 private:
  const std::string address_;
  const Security security_;
  const ChannelUse use_;
  std::shared_ptr<grpc::Channel> channel_;
  MonotonicTime made_at_;
  grpc_connectivity_state state_ = GRPC_CHANNEL_IDLE;
  MonotonicTime awaited_since_;  // unless it is connected
};

}  // namespace kvd

namespace grpc {

// Deadlines by the steady clock, for ClientContext::set_deadline and all else that takes one: a
// wall clock that is set meanwhile moves none.
template <>
class TimePoint<std::chrono::steady_clock::time_point> {
 public:
  // NOLINTNEXTLINE(google-explicit-constructor): as gRPC's own.
  TimePoint(const std::chrono::steady_clock::time_point& time);
  gpr_timespec raw_time() const { return time_; }

 private:
  gpr_timespec time_;
};

}  // namespace grpc
