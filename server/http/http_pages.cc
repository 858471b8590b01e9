#include "server/http/http_pages.h"

namespace kvd::service {

std::optional<HttpResponse> CheckClientCertificate(const HttpPeer& peer) {
  if (!peer.lacks_certificate) return std::nullopt;
  return HttpResponse{403, kHttpTextType, "This page requires a client certificate.\n"};
}

HttpHandler::Result HttpPages::Handle(const HttpRequest& request, const Wake& /*wake*/) {
  // The probes of load balancers and of Kubernetes have no certificate.
  auto forbidden = CheckClientCertificate(request.peer);
  const bool probe =
      request.path == "/healthz" || request.path == "/readyz" || request.path == "/primary";
  if (forbidden && !probe) return *forbidden;
  auto page = pages_.find(request.path);
  if (page != pages_.end()) return page->second(request.peer);
  std::string text = "Page not found. Available pages:";
  for (const auto& [path, unused] : pages_) text += " " + path;
  return HttpResponse{404, kHttpTextType, text + "\n"};
}

HttpResponse HttpPages::Reject(const absl::Status& error) {
  return {400, kHttpTextType, std::string(error.message()) + "\n"};
}

}  // namespace kvd::service
