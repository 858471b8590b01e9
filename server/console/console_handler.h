// Serves the web console and the HTTP API, in front of the other pages of the HTTP port.
#pragma once

#include <memory>
#include <utility>

#include "proto/foundation/base/limits.h"
#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "server/admission/holdings.h"
#include "server/admission/response_turns.h"
#include "server/console/api_json.h"
#include "server/console/local_call.h"
#include "server/grpc/auth/gate.h"
#include "server/http/http_pages.h"

namespace kvd::console {

class ConsoleHandler final : public service::HttpHandler {
 public:
  static service::HttpLimits Limits();

  // `channel` is in-process. `loop` runs until the HTTP server has stopped.
  ConsoleHandler(CqLoop* loop, const service::Gate* gate, std::shared_ptr<grpc::Channel> channel,
                 bool read_only, service::HttpPages::Pages pages,
                 std::shared_ptr<admission::Holdings> holdings)
      : loop_(loop),
        gate_(gate),
        channel_(std::move(channel)),
        read_only_(read_only),
        pages_(std::move(pages)),
        holdings_(std::move(holdings)) {}

  Result Handle(const service::HttpRequest& request, const Wake& wake) override;
  service::HttpResponse Reject(const absl::Status& error) override { return pages_.Reject(error); }
  service::HttpResponse RejectLargeBody(const std::string& path,
                                        const absl::Status& error) override;

 private:
  Result StartCall(const std::string& route, const service::HttpRequest& request, const Wake& wake);
  Result StartExchange(const service::HttpRequest& request, const Wake& wake);
  std::shared_ptr<LocalCall> CallAs(const service::Peer& peer, const std::string& owner,
                                    Method method, const google::protobuf::Message& request,
                                    const Wake& wake);

  // The user, or the host without authentication.
  std::string OwnerOf(service::Peer peer) const;
  absl::StatusOr<admission::Holdings::Hold> OpenCall(const std::string& owner, bool stream) const;

  CqLoop* const loop_;
  const service::Gate* const gate_;
  const std::shared_ptr<grpc::Channel> channel_;
  const bool read_only_;
  service::HttpPages pages_;
  const std::shared_ptr<admission::Holdings> holdings_;
  // Used on the loop.
  std::shared_ptr<admission::ResponseTurns> response_turns_ =
      std::make_shared<admission::ResponseTurns>();
};

}  // namespace kvd::console
