#include "server/etcd/gateway/gateway.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "etcd/kv.pb.h"
#include "proto/foundation/names/user_names.h"
#include "proto/types/etcd_keyspace.h"
#include "server/etcd/api/methods.h"
#include "server/etcd/gateway/call_tasks.h"
#include "server/etcd/gateway/json.h"
#include "server/etcd/gateway/responses.h"
#include "server/etcd/gateway/routes.h"
#include "server/http/http_pages.h"
#include "server/http/json_objects.h"

namespace kvd::etcd {
namespace {

using service::HttpRequest;
using service::HttpResponse;
using service::kHttpTextType;

// As in etcd, an empty body is an empty request, and text after the last valid request is ignored.
absl::StatusOr<std::vector<MessagePtr>> RequestsOf(Method method, std::string_view body) {
  service::JsonObjects split = service::SplitObjects(body);
  if (split.objects.empty() && !split.rest.ok()) return split.rest;
  if (!method->client_streaming()) split.objects.resize(1, "{}");
  std::vector<MessagePtr> requests;
  for (std::string_view object : split.objects) {
    absl::StatusOr<MessagePtr> request = ParseRequest(method->input_type(), object);
    if (!request.ok() && requests.empty()) return request.status();
    if (!request.ok()) break;
    requests.push_back(*std::move(request));
  }
  return requests;
}

// The endpoint of a keyspace shows only that keyspace's series.
std::string MetricsOf(const std::string& keyspace, const std::string& all) {
  if (keyspace.empty()) return all;
  std::string label = absl::StrCat("{keyspace=\"", keyspace, "\"}"), own;
  for (absl::string_view line : absl::StrSplit(all, '\n')) {
    if (absl::StrContains(line, absl::StartsWith(line, "#") ? " kvd_etcd_" : label))
      absl::StrAppend(&own, line, "\n");
  }
  return own;
}

Caller CallerOf(const HttpRequest& request) {
  constexpr absl::string_view kScheme = "Bearer ";
  Caller caller;
  caller.peer.address = request.peer.address;
  caller.peer.tls = request.peer.tls;
  caller.peer.certified = request.peer.certified_name.value_or("");
  caller.peer.has_certificate = request.peer.certified_name.has_value();
  caller.keyspace = request.peer.label;
  for (const auto& [name, value] : request.fields) {
    if (request.peer.tls && (name == "authorization" || name == "grpc-metadata-token")) {
      caller.peer.token =
          value.substr(absl::StartsWithIgnoreCase(value, kScheme) ? kScheme.size() : 0);
    }
    if (name == kKeyspaceMetadata || name == absl::StrCat("grpc-metadata-", kKeyspaceMetadata))
      caller.SelectKeyspace(value);
    if (name == "grpc-metadata-hasleader") caller.requires_leader = value == "true";
  }
  return caller;
}

}  // namespace

Gateway::Result Gateway::Handle(const HttpRequest& request, const Wake& wake) {
  // Otherwise any web page could write to a store that its visitor's browser can reach.
  for (const auto& [name, value] : request.fields) {
    if (name == "origin")
      return Reject(absl::PermissionDeniedError("requests with an Origin header are not allowed"));
  }
  if (request.method == "OPTIONS") return HttpResponse{};
  const std::string& path = request.path;
  std::optional<std::string_view> route = WithoutVersion(path);
  Method method = route ? MethodAt(*route) : nullptr;
  std::optional<Probe> probe = ProbeOf(request, role_());
  if (method == nullptr && !probe && path != "/version" && path != "/metrics")
    return HttpResponse{404, kHttpTextType, route ? "Not Found\n" : "404 page not found\n"};
  if (request.method != (method != nullptr ? "POST" : "GET"))
    return HttpResponse{405, kHttpTextType, "Method Not Allowed\n"};
  if (method != nullptr) return StartCall(method, request, wake);
  if (probe) return StartProbe(*probe, request.peer, wake);
  if (path == "/metrics") {
    if (auto forbidden = service::CheckClientCertificate(request.peer)) return *forbidden;
    return HttpResponse{200, "text/plain; version=0.0.4",
                        MetricsOf(request.peer.label, metrics_(request.peer))};
  }
  return HttpResponse{200, kJsonType,
                      absl::StrCat(R"({"etcdserver":")", kEtcdVersion, R"(","etcdcluster":")",
                                   kEtcdClusterVersion, R"("})")};
}

bool Gateway::HandlesEarly(const std::string& path, std::string_view body) {
  constexpr size_t kFirstRequestBytesMax = 64 << 10;
  const std::optional<std::string_view> route = WithoutVersion(path);
  const Method method = route ? MethodAt(*route) : nullptr;
  return method != nullptr && method->client_streaming() &&
         !ParseStreamed(method->input_type(), body.substr(0, kFirstRequestBytesMax))
              .requests.empty();
}

HttpResponse Gateway::Reject(const absl::Status& error) { return ErrorResponse(error); }

Gateway::Result Gateway::StartCall(Method method, const HttpRequest& request, const Wake& wake) {
  auto requests = RequestsOf(method, request.body);
  if (!requests.ok()) {
    // etcd has no code for a malformed request of a stream.
    bool unknown = method->client_streaming() && absl::IsInvalidArgument(requests.status());
    return Reject(unknown ? absl::UnknownError(requests.status().message()) : requests.status());
  }
  auto call = std::make_shared<CallBridge>(loop_, wake);
  call->Start(server_, method, CallerOf(request), *std::move(requests),
              /*last=*/!request.body_follows);
  return MakeCallTask(std::move(call), method);
}

Gateway::Result Gateway::StartProbe(const Probe& probe, const service::HttpPeer& peer,
                                    const Wake& wake) {
  if (!probe.needs_quorum) return MakeLivenessTask(loop_, probe, wake);
  // Probes have no identity, and a permission error would say nothing about the quorum. The store
  // reads with its own identity; the client learns only whether the read succeeded.
  Caller caller;
  caller.requires_leader = true;
  caller.keyspace = peer.label;
  // Without an address, a probe is not refused for the other connections of its host.
  caller.peer.tls = has_tls_;
  if (has_tls_) caller.peer.certified = kStoreUser;
  auto range = std::make_unique<etcdserverpb::RangeRequest>();
  range->set_key("health");
  range->set_count_only(true);
  std::vector<MessagePtr> requests;
  requests.push_back(std::move(range));
  auto call = std::make_shared<CallBridge>(loop_, wake);
  call->Start(server_, MethodAt("kv/range"), std::move(caller), std::move(requests));
  return MakeHealthTask(std::move(call), probe);
}

}  // namespace kvd::etcd
