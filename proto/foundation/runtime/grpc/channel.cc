#include "proto/foundation/runtime/grpc/channel.h"

#include <grpc/support/time.h>
#include <grpcpp/create_channel.h>
#include <grpcpp/support/channel_arguments.h>

#include "absl/strings/str_replace.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/names/host_port.h"

namespace kvd {
namespace {

// Names the resolver: gRPC would take "dns:7480" or "unix:7480" for a scheme and its path. A path
// of a URI has no brackets.
std::string TargetOf(const std::string& address) {
  // gRPC compares the host with a certificate's IP addresses as text, in their canonical form.
  auto parsed = ParseHostPort(address);
  return "dns:///" + absl::StrReplaceAll(parsed.ok() ? parsed->ToString() : address,
                                         {{"%", "%25"}, {"[", "%5B"}, {"]", "%5D"}});
}

}  // namespace

std::shared_ptr<grpc::Channel> MakeChannel(const std::string& address, const Security& security,
                                           ChannelUse use) {
  const int upload_ms = use == ChannelUse::kUploads ? 120'000 : 0;
  grpc::ChannelArguments arguments;
  // A proxy that the environment names, for programs that browse, does not know the stores.
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  // A connection of its own: other traffic on a shared one could delay heartbeats.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  // gRPC 1.51 can crash when a stream that has just failed is cancelled, in its filter for retries.
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  // What gRPC calls the least time between attempts bounds each attempt, too.
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, static_cast<int>(kConnectMax.count()));
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 100);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 1'000);
  // A name is looked up again after an attempt that failed: it may have moved.
  arguments.SetInt(GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS, 500);
  // Of a host that has vanished nothing else is heard.
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 10'000);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 5'000 + upload_ms);
  // Later versions of gRPC wait this long for the response to a ping instead, by default a minute.
  // It also applies to pings that queue behind data on a slow link, so it is longer.
  arguments.SetInt("grpc.http2.ping_timeout_ms", 10'000 + upload_ms);
  arguments.SetMaxSendMessageSize(-1);
  arguments.SetMaxReceiveMessageSize(static_cast<int>(kMessageBytesMax) * 2);
  auto credentials =
      security ? security->CredentialsFor(address) : grpc::InsecureChannelCredentials();
  return grpc::CreateCustomChannel(TargetOf(address), credentials, arguments);
}

const std::shared_ptr<grpc::Channel>& SteadyChannel::Get(MonotonicTime now) {
  auto connect = [this] { return channel_->GetState(/*try_to_connect=*/true); };
  if (channel_ != nullptr) state_ = connect();
  bool failed = state_ == GRPC_CHANNEL_TRANSIENT_FAILURE && now - made_at_ > kChannelRenewal;
  if (channel_ == nullptr || failed) {
    channel_ = MakeChannel(address_, security_, use_);
    made_at_ = now;
    (void)connect();
  }
  // One that is idle was connected before, or is new, and is awaited from now on.
  if (state_ == GRPC_CHANNEL_READY || state_ == GRPC_CHANNEL_IDLE) awaited_since_ = now;
  return channel_;
}

}  // namespace kvd

namespace grpc {

TimePoint<std::chrono::steady_clock::time_point>::TimePoint(
    const std::chrono::steady_clock::time_point& time) {
  using std::chrono::steady_clock;
  if (time == steady_clock::time_point::max()) {
    time_ = gpr_inf_future(GPR_CLOCK_MONOTONIC);
    return;
  }
  // gRPC's monotonic clock has an epoch of its own.
  const std::chrono::nanoseconds left = time - steady_clock::now();
  time_ =
      gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC), gpr_time_from_nanos(left.count(), GPR_TIMESPAN));
}

}  // namespace grpc
