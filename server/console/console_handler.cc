#include "server/console/console_handler.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "proto/types/error.h"
#include "server/auth/peer_owner.h"
#include "server/console/api_task.h"
#include "server/console/assets.h"
#include "server/console/kv/routes.h"
#include "server/console/kv/url.h"
#include "server/console/kv_task.h"
#include "server/console/query_check.h"
#include "server/console/request_guard.h"

namespace kvd::console {
namespace {

using service::HttpResponse;

HttpResponse AssetResponse(const char* content_type, std::string_view body) {
  return {200,
          absl::StrCat(content_type, "; charset=utf-8"),
          std::string(body),
          {{"Content-Security-Policy",
            "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src "
            "'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
            "require-trusted-types-for 'script'"},
           {"Cross-Origin-Opener-Policy", "same-origin"},
           {"Cross-Origin-Resource-Policy", "same-origin"},
           {"X-Content-Type-Options", "nosniff"},
           {"Cache-Control", "no-cache"}}};
}

absl::Status ReadOnlyError(const std::string& action) {
  return absl::PermissionDeniedError(action +
                                     " is refused: this store runs with --console read-only");
}

// The connection of a refused call or a probe has no user, and would stay in the share of its host.
HttpResponse Closing(HttpResponse response) {
  response.close = true;
  return response;
}

}  // namespace

service::HttpLimits ConsoleHandler::Limits() {
  // curl --limit-rate reads a megabyte at a time, and then sleeps.
  constexpr std::chrono::minutes kSendTimeout(5);
  return {.body_bytes_max = kRequestBytesMax,
          .buffered_bytes_max = 64 << 20,
          .first_request_timeout = service::HttpPages::kLimits.first_request_timeout,
          .next_request_timeout = std::chrono::seconds(15),
          .send_timeout = kSendTimeout,
          .send_stall_timeout = kSendTimeout};
}

std::string ConsoleHandler::OwnerOf(service::Peer peer) const {
  peer.began = loop_->Now();
  gate_->Resolve(&peer);
  return service::HolderOf(peer);
}

// Streams have a limit of their own, so that idle watches do not block the console.
absl::StatusOr<admission::Holdings::Hold> ConsoleHandler::OpenCall(const std::string& owner,
                                                                   bool stream) const {
  using admission::Held;
  auto hold = holdings_->Take(stream ? Held::kHttpStreams : Held::kHttpCalls, owner);
  if (!hold.ok()) holdings_->CountRefusal(owner);
  return hold;
}

ConsoleHandler::Result ConsoleHandler::Handle(const service::HttpRequest& request,
                                              const Wake& wake) {
  constexpr std::string_view kApi = "/api/v1/";
  const std::string& path = request.path;
  if (path.starts_with(kApi)) return StartCall(path.substr(kApi.size()), request, wake);
  if (IsKvPath(path)) return StartExchange(request, wake);
  if (path == "/") {
    return AssetResponse("text/html",
                         absl::StrReplaceAll(std::string(FindAsset("index.html")),
                                             {{"{mode}", read_only_ ? "read-only" : "on"}}));
  }
  if (path == "/console.js") return AssetResponse("text/javascript", FindAsset("console.js"));
  if (path == "/console.css") return AssetResponse("text/css", FindAsset("console.css"));
  if (path == "/icon.svg") return AssetResponse("image/svg+xml", FindAsset("icon.svg"));
  // Probes may read until the end of the connection.
  return Closing(std::get<HttpResponse>(pages_.Handle(request, wake)));
}

ConsoleHandler::Result ConsoleHandler::StartCall(const std::string& route,
                                                 const service::HttpRequest& request,
                                                 const Wake& wake) {
  absl::StatusOr<service::Peer> peer = AdmitRequest(request);
  if (!peer.ok()) return ErrorResponse(peer.status());
  absl::StatusOr<Method> method = FindMethod(route);
  if (!method.ok()) return ErrorResponse(method.status());
  if (request.method != "POST") {
    return HttpResponse{405,
                        service::kJsonType,
                        FormatError(absl::InvalidArgumentError("the API takes only POST requests")),
                        {{"Allow", "POST"}}};
  }
  std::string owner = OwnerOf(*peer);
  // Logins wait in a queue of their own, in which one user's wrong passwords delay no other user.
  auto open = route == "Access/Login" ? admission::Holdings::Hold()
                                      : OpenCall(owner, (*method)->server_streaming());
  if (!open.ok()) return Closing(ErrorResponse(open.status()));
  auto message = ParseRequest(*method, request.body);
  if (!message.ok()) return ErrorResponse(message.status());
  if (absl::Status valid = CheckQuery(request.query, **message); !valid.ok())
    return ErrorResponse(valid);
  if (read_only_ && HasEffect(**message)) return ErrorResponse(ReadOnlyError(route));
  return std::make_unique<ApiTask>(*method, CallAs(*peer, owner, *method, **message, wake),
                                   *std::move(open));
}

ConsoleHandler::Result ConsoleHandler::StartExchange(const service::HttpRequest& request,
                                                     const Wake& wake) {
  absl::StatusOr<service::Peer> peer = AdmitKvRequest(request);
  if (!peer.ok()) return KvErrorResponse({peer.status()});
  std::string owner = OwnerOf(*peer);
  auto open = OpenCall(owner, /*stream=*/false);
  if (!open.ok()) return Closing(KvErrorResponse({open.status()}));
  KvRoute route = RouteKvRequest(request);
  if (const auto* failure = std::get_if<KvFailure>(&route)) return KvErrorResponse(*failure);
  if (read_only_ && request.method != "GET" && request.method != "HEAD")
    return KvErrorResponse({ReadOnlyError(request.method)});
  auto start = [this, caller = *std::move(peer), owner, wake](
                   Method method, const google::protobuf::Message& message) {
    return CallAs(caller, owner, method, message, wake);
  };
  return std::make_unique<KvTask>(std::get<KvExchangePtr>(std::move(route)), std::move(start),
                                  *std::move(open));
}

std::shared_ptr<LocalCall> ConsoleHandler::CallAs(const service::Peer& peer,
                                                  const std::string& owner, Method method,
                                                  const google::protobuf::Message& request,
                                                  const Wake& wake) {
  auto call = std::make_shared<LocalCall>(loop_, wake);
  if (!method->server_streaming()) call->TakeTurns(response_turns_, owner);
  call->Start(channel_, absl::StrCat("/", method->service()->full_name(), "/", method->name()),
              peer, request.SerializeAsString());
  return call;
}

HttpResponse ConsoleHandler::RejectLargeBody(const std::string& path, const absl::Status& error) {
  if (!IsKvPath(path)) return Reject(error);
  const std::string message =
      absl::StrCat("value is over ", kRequestBytesMax, " bytes, the limit is ", kValueBytesMax);
  return KvErrorResponse({absl::InvalidArgumentError(message), 413});
}

}  // namespace kvd::console
