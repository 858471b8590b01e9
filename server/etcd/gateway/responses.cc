#include "server/etcd/gateway/responses.h"

#include <http_parser.h>

#include "absl/strings/str_cat.h"
#include "server/etcd/gateway/json.h"

namespace kvd::etcd {
namespace {

const char* ReasonOf(int code) { return http_status_str(static_cast<http_status>(code)); }

std::string QuoteMessage(const absl::Status& status) {
  return QuoteJson({status.message().data(), status.message().size()});
}

}  // namespace

int HttpCodeOf(absl::StatusCode code) {
  using Code = absl::StatusCode;
  switch (code) {
    case Code::kOk: return HTTP_STATUS_OK;
    case Code::kCancelled: return HTTP_STATUS_REQUEST_TIMEOUT;
    case Code::kInvalidArgument:
    case Code::kOutOfRange: return HTTP_STATUS_BAD_REQUEST;
    case Code::kDeadlineExceeded: return HTTP_STATUS_GATEWAY_TIMEOUT;
    case Code::kNotFound: return HTTP_STATUS_NOT_FOUND;
    case Code::kAlreadyExists:
    case Code::kAborted: return HTTP_STATUS_CONFLICT;
    case Code::kPermissionDenied: return HTTP_STATUS_FORBIDDEN;
    case Code::kUnauthenticated: return HTTP_STATUS_UNAUTHORIZED;
    case Code::kResourceExhausted: return HTTP_STATUS_TOO_MANY_REQUESTS;
    case Code::kFailedPrecondition: return HTTP_STATUS_PRECONDITION_FAILED;
    case Code::kUnimplemented: return HTTP_STATUS_NOT_IMPLEMENTED;
    case Code::kUnavailable: return HTTP_STATUS_SERVICE_UNAVAILABLE;
    default: return HTTP_STATUS_INTERNAL_SERVER_ERROR;
  }
}

std::string FormatHead(int code, std::string_view type, std::optional<size_t> body_bytes,
                       const Framing& framing) {
  std::string head = absl::StrCat("HTTP/1.1 ", code, " ", ReasonOf(code),
                                  "\r\nContent-Type: ", std::string(type), "\r\n");
  if (body_bytes) absl::StrAppend(&head, "Content-Length: ", *body_bytes, "\r\n");
  if (!body_bytes && framing.chunks) head += "Transfer-Encoding: chunked\r\n";
  if (!framing.keep_alive) head += "Connection: close\r\n";
  return head + "\r\n";
}

std::string FormatChunk(std::string_view bytes, const Framing& framing) {
  if (!framing.chunks) return std::string(bytes);
  return absl::StrCat(absl::Hex(bytes.size()), "\r\n",
                      absl::string_view(bytes.data(), bytes.size()), "\r\n");
}

std::string ErrorBody(const absl::Status& status) {
  std::string text = QuoteMessage(status);
  return absl::StrCat(R"({"error":)", text, R"(,"message":)", text, R"(,"code":)",
                      status.raw_code(), "}");
}

std::string StreamErrorBody(const absl::Status& status) {
  int code = HttpCodeOf(status.code());
  return absl::StrCat(R"({"error":{"grpc_code":)", status.raw_code(), R"(,"http_code":)", code,
                      R"(,"message":)", QuoteMessage(status), R"(,"http_status":")", ReasonOf(code),
                      R"("}})");
}

}  // namespace kvd::etcd
