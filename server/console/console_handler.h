// Serves the web console and the HTTP API, in front of the other pages of the HTTP port.
#pragma once

#include <memory>
#include <utility>

#include "proto/foundation/base/limits.h"
#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "server/http/http_pages.h"

namespace kvd::console {

class ConsoleHandler final : public service::HttpHandler {
 public:
  static constexpr service::HttpLimits kLimits = {
      .connections_max = 256,
      .body_bytes_max = kRequestBytesMax,
      .buffered_bytes_max = 64 << 20,
      .first_request_timeout = service::HttpPages::kLimits.first_request_timeout,
      .next_request_timeout = std::chrono::seconds(15),
      .send_timeout = service::HttpPages::kLimits.send_timeout,
      .send_stall_timeout = std::chrono::seconds(30)};

  // `channel` is in-process. `loop` runs until the HTTP server has stopped.
  ConsoleHandler(CqLoop* loop, std::shared_ptr<grpc::Channel> channel, bool read_only,
                 service::HttpPages::Pages pages)
      : loop_(loop),
        channel_(std::move(channel)),
        read_only_(read_only),
        pages_(std::move(pages)) {}

  Result Handle(const service::HttpRequest& request, const Wake& wake) override;
  service::HttpResponse Reject(const absl::Status& error) override { return pages_.Reject(error); }

 private:
  Result StartCall(const std::string& route, const service::HttpRequest& request, const Wake& wake);

  CqLoop* const loop_;
  const std::shared_ptr<grpc::Channel> channel_;
  const bool read_only_;
  service::HttpPages pages_;
  size_t open_calls_ = 0;
};

}  // namespace kvd::console
