#include "server/console/request_guard.h"

#include <arpa/inet.h>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/names/host_port.h"

namespace kvd::console {
namespace {

// The port is optional. Names are not resolved: their owner could point them at loopback.
bool NamesLoopback(const std::string& address) {
  auto parsed = ParseHostPort(address);
  if (!parsed.ok()) parsed = ParseHostPort(address + ":80");
  if (!parsed.ok()) return false;
  const std::string host = absl::AsciiStrToLower(absl::StripPrefix(parsed->host, "::ffff:"));
  in_addr ipv4 = {};
  return host == "localhost" || host == "::1" ||
         (inet_pton(AF_INET, host.c_str(), &ipv4) == 1 && host.starts_with("127."));
}

// Empty if the client is on this machine.
std::string WhyRemote(const service::HttpRequest& request, const std::string& host) {
  if (!NamesLoopback(request.peer.address)) return "comes from " + request.peer.address;
  if (!NamesLoopback(host)) return "is for the host " + Printable(host);
  for (const char* name : {"forwarded", "via", "x-forwarded-for", "x-real-ip"}) {
    if (request.Field(name)) return "comes through a proxy";
  }
  return "";
}

}  // namespace

absl::StatusOr<service::Peer> AdmitRequest(const service::HttpRequest& request) {
  const bool tls = request.peer.tls;
  const std::string host = request.Field("host").value_or("");
  // Browsers send Origin with every POST.
  const std::optional<std::string> origin = request.Field("origin");
  if (origin && !absl::EqualsIgnoreCase(*origin, (tls ? "https://" : "http://") + host)) {
    return absl::PermissionDeniedError(
        absl::StrCat("requests from the origin ", Printable(*origin), " are not allowed"));
  }
  const std::string remote = WhyRemote(request, host);
  if (!remote.empty() && !tls) {
    return absl::PermissionDeniedError(
        absl::StrCat("without TLS, the API is served only at localhost, but this request ", remote,
                     "; use an SSH tunnel, or HTTPS (kvd --tls-dir)"));
  }
  service::Peer peer{.address = request.peer.address,
                     .tls = tls,
                     .certified = request.peer.certified_name.value_or(""),
                     .needs_name = !remote.empty()};
  constexpr absl::string_view kScheme = "Bearer ";
  if (tls) peer.token = request.Field("authorization").value_or("");
  if (absl::StartsWithIgnoreCase(peer.token, kScheme)) peer.token.erase(0, kScheme.size());
  return peer;
}

absl::StatusOr<service::Peer> AdmitKvRequest(const service::HttpRequest& request) {
  // "none" means that the user has entered the URL.
  const std::string site = request.Field("sec-fetch-site").value_or("none");
  if (site == "none" || site == "same-origin") return AdmitRequest(request);
  return absl::PermissionDeniedError(absl::StrCat(
      "requests from other web pages are not allowed, and Sec-Fetch-Site is ", Printable(site)));
}

bool HasEffect(const google::protobuf::Message& request) {
  const acl::Need need = acl::NeedOf(request);
  return need.changes || need.has_effect;
}

}  // namespace kvd::console
