// From a request to a call, and from the call's output to a response.
#include <netdb.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "etcd/kv.pb.h"
#include "proto/types/user_names.h"
#include "server/etcd/api/methods.h"
#include "server/etcd/gateway/connection.h"
#include "server/etcd/gateway/json.h"
#include "server/etcd/gateway/routes.h"

namespace kvd::etcd {
namespace {

// HOST:PORT of the client; empty if it has gone.
std::string ClientAddress(int fd) {
  sockaddr_storage storage = {};
  auto* address = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  char host[NI_MAXHOST], port[NI_MAXSERV];
  if (getpeername(fd, address, &size) != 0 ||
      getnameinfo(address, size, host, sizeof host, port, sizeof port,
                  NI_NUMERICHOST | NI_NUMERICSERV) != 0)
    return "";
  return storage.ss_family == AF_INET6 ? absl::StrCat("[", host, "]:", port)
                                       : absl::StrCat(host, ":", port);
}

// As etcd does, it takes an empty body for an empty request, and ignores the text behind the last
// request that it can parse.
absl::StatusOr<std::vector<MessagePtr>> RequestsOf(Method method, std::string_view body) {
  JsonObjects split = SplitObjects(body);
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

}  // namespace

void HttpConnection::Route(HttpRequest request) {
  framing_ = request.framing;
  if (!socket_.tls() && !security_->plain)
    return Answer(HTTP_STATUS_BAD_REQUEST, kTextType, "This port requires HTTPS.\n");
  // Else any web page could write to a store that its visitor's browser can reach.
  if (request.has_origin)
    return Refuse(absl::PermissionDeniedError("requests with the header Origin are not served"));
  if (request.method == HTTP_OPTIONS) return Answer(HTTP_STATUS_OK, kTextType, "");
  std::optional<std::string_view> route = WithoutVersion(request.path);
  Method method = route ? MethodAt(*route) : nullptr;
  bool page = request.path == "/health" || request.path == "/version" || request.path == "/metrics";
  if (method == nullptr && !page)
    return Answer(HTTP_STATUS_NOT_FOUND, kTextType, route ? "Not Found\n" : "404 page not found\n");
  if (request.method != (method != nullptr ? HTTP_POST : HTTP_GET))
    return Answer(HTTP_STATUS_METHOD_NOT_ALLOWED, kTextType, "Method Not Allowed\n");
  if (method != nullptr) return BeginCall(method, std::move(request));
  if (request.path == "/health") return BeginHealthCheck();
  if (request.path == "/metrics") return AnswerMetrics();
  Answer(HTTP_STATUS_OK, kJsonType,
         absl::StrCat(R"({"etcdserver":")", kEtcdVersion, R"(","etcdcluster":")",
                      kEtcdClusterVersion, R"("})"));
}

// For the same clients as on the store's HTTP port.
void HttpConnection::AnswerMetrics() {
  if (!security_->plain && !security_->anonymous && !socket_.has_certificate())
    return Answer(HTTP_STATUS_FORBIDDEN, kTextType, "This page requires a client certificate.\n");
  Answer(HTTP_STATUS_OK, "text/plain; version=0.0.4", (*metrics_)());
}

void HttpConnection::BeginCall(Method method, HttpRequest request) {
  auto requests = RequestsOf(method, request.body);
  if (!requests.ok()) {
    // etcd has no code for a malformed request of a stream.
    bool unknown = method->client_streaming() && absl::IsInvalidArgument(requests.status());
    return Refuse(unknown ? absl::UnknownError(requests.status().message()) : requests.status());
  }
  Caller caller;
  caller.requires_leader = request.requires_leader;
  caller.peer.address = ClientAddress(socket_.fd());
  caller.peer.tls = socket_.tls();
  caller.peer.certified = socket_.certified_name();
  if (socket_.tls()) caller.peer.token = std::move(request.token);
  Start(method, std::move(caller), *std::move(requests));
}

void HttpConnection::BeginHealthCheck() {
  // Probes have no identity, and a refusal would say nothing about the quorum. The store reads in
  // its own name; the client learns only whether that worked.
  Caller caller;
  caller.requires_leader = true;
  caller.peer.address = ClientAddress(socket_.fd());
  caller.peer.tls = security_->tls != nullptr;
  if (caller.peer.tls) caller.peer.certified = kStoreUser;
  auto range = std::make_unique<etcdserverpb::RangeRequest>();
  range->set_key("health");
  range->set_count_only(true);
  std::vector<MessagePtr> requests;
  requests.push_back(std::move(range));
  Start(MethodAt("kv/range"), std::move(caller), std::move(requests));
  checks_health_ = true;
}

void HttpConnection::Start(Method method, Caller caller, std::vector<MessagePtr> requests) {
  method_ = method;
  streams_ = false;
  bridge_ = std::make_shared<CallBridge>(loop_, wake_);
  bridge_->Start(server_, method, std::move(caller), std::move(requests));
  Enter(State::kCalling);
}

void HttpConnection::TakeOutput() {
  CallBridge::Output output = bridge_->Take();
  for (std::string& response : output.responses) {
    if (!method_->server_streaming()) {
      response_ = std::move(response);
      continue;
    }
    absl::StatusOr<std::string> json = FormatMessage(method_->output_type(), response);
    if (!json.ok()) {
      bridge_->Cancel();
      output.end = json.status();
      break;
    }
    AppendToStream(absl::OkStatus(), absl::StrCat(R"({"result":)", *json, "}\n"));
  }
  if (!output.end) return;
  bridge_ = nullptr;
  if (!method_->server_streaming()) return AnswerCall(*output.end);
  if (!output.end->ok()) AppendToStream(*output.end, StreamErrorBody(*output.end));
  AppendToStream(*output.end, "");
  Enter(State::kAnswered);
}

void HttpConnection::AppendToStream(const absl::Status& status, std::string_view bytes) {
  if (!std::exchange(streams_, true))
    output_ += FormatHead(HttpCodeOf(status.code()), kJsonType, std::nullopt, framing_);
  output_ += FormatChunk(bytes, framing_);
  progress_at_ = Clock::now();
}

void HttpConnection::AnswerCall(const absl::Status& status) {
  std::string response = std::exchange(response_, {});
  if (std::exchange(checks_health_, false)) {
    if (status.ok()) return Answer(HTTP_STATUS_OK, kTextType, R"({"health":"true"})");
    return Answer(HTTP_STATUS_SERVICE_UNAVAILABLE, kTextType, "{\"health\":\"false\"}\n");
  }
  if (!status.ok()) return Refuse(status);
  absl::StatusOr<std::string> json = FormatMessage(method_->output_type(), response);
  if (!json.ok()) return Refuse(json.status());
  Answer(HTTP_STATUS_OK, kJsonType, *json);
}

void HttpConnection::Refuse(const absl::Status& status) {
  Answer(HttpCodeOf(status.code()), kJsonType, ErrorBody(status));
}

void HttpConnection::Answer(int code, std::string_view type, std::string_view body) {
  output_ += FormatHead(code, type, body.size(), framing_);
  if (!framing_.head_only) output_ += body;
  Enter(State::kAnswered);
}

}  // namespace kvd::etcd
