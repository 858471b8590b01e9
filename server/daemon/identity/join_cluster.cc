#include "server/daemon/identity/join_cluster.h"

#include <grpcpp/client_context.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <thread>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kvd/v1/cluster.grpc.pb.h"
#include "proto/foundation/runtime/grpc/channel.h"

namespace kvd::server {
namespace {

constexpr auto kJoinFor = std::chrono::seconds(60);
// Beyond that silence: a leader may have heard late of a store's end, or be a new one.
constexpr auto kTakenBeyondSilence = std::chrono::seconds(8);
constexpr auto kCallTimeout = std::chrono::seconds(5);
constexpr auto kPauseBetweenCalls = std::chrono::milliseconds(500);

// Whether this process was told to end: its signals wait until it has started.
bool ToldToEnd() {
  sigset_t pending;
  sigemptyset(&pending);
  sigpending(&pending);
  return sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1 ||
         sigismember(&pending, SIGQUIT) == 1;
}

}  // namespace

absl::StatusOr<v1::JoinResponse> AskToJoin(const std::vector<std::string>& seeds,
                                           const v1::JoinRequest& request,
                                           const JoinPatience& patience, const Security& security) {
  auto now = [] { return std::chrono::steady_clock::now(); };
  auto taken_until = now() + kTakenBeyondSilence + patience.gone_after;
  auto deadline = std::max(taken_until, now() + Duration(kJoinFor));
  std::string last;
  for (size_t i = 0; patience.endless || now() < deadline; ++i) {
    if (ToldToEnd()) return absl::CancelledError("received a stop signal while joining");
    const std::string& seed = seeds[i % seeds.size()];
    auto stub = v1::Cluster::NewStub(MakeChannel(seed, security));
    grpc::ClientContext context;
    context.set_deadline(std::chrono::steady_clock::now() + kCallTimeout);
    v1::JoinResponse response;
    grpc::Status status = stub->Join(&context, request, &response);
    if (status.ok()) return response;
    last = absl::StrCat(seed, ": ", status.error_message());
    // gRPC does not report that the peer expects TLS.
    if (absl::StrContains(last, "Socket closed") || absl::StrContains(last, "Connection reset"))
      absl::StrAppend(&last, " (if the cluster requires TLS, this store needs --tls-dir)");
    bool taken = status.error_code() == grpc::StatusCode::ALREADY_EXISTS;
    if (status.error_code() == grpc::StatusCode::FAILED_PRECONDITION ||
        status.error_code() == grpc::StatusCode::INVALID_ARGUMENT ||
        status.error_code() == grpc::StatusCode::PERMISSION_DENIED ||
        (taken && now() >= taken_until)) {
      return absl::FailedPreconditionError(absl::StrCat("--join ", last));
    }
    if (i % 10 == 0) spdlog::warn("--join {}; trying again", last);
    std::this_thread::sleep_for(kPauseBetweenCalls);
  }
  return absl::UnavailableError(
      absl::StrCat("--join: timed out joining the cluster; last error: ", last));
}

}  // namespace kvd::server
