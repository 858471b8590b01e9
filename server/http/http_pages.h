// A handler for a fixed set of read-only pages, such as /metrics and /healthz.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "server/http/http_handler.h"
#include "server/http/http_limits.h"

namespace kvd::service {

// The response 403 if `peer` lacks a required certificate.
std::optional<HttpResponse> CheckClientCertificate(const HttpPeer& peer);

class HttpPages final : public HttpHandler {
 public:
  using Pages = std::map<std::string, std::function<HttpResponse(const HttpPeer&)>>;  // by path

  static constexpr HttpLimits kLimits = {.first_request_timeout = std::chrono::seconds(5),
                                         .send_timeout = std::chrono::seconds(30)};

  explicit HttpPages(Pages pages) : pages_(std::move(pages)) {}

  Result Handle(const HttpRequest& request, const Wake& wake) override;
  HttpResponse Reject(const absl::Status& error) override;

 private:
  const Pages pages_;
};

}  // namespace kvd::service
