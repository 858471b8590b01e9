#include "server/etcd/gateway/responses.h"

#include "absl/strings/str_cat.h"
#include "server/etcd/gateway/json.h"

namespace kvd::etcd {
namespace {

std::string QuoteMessage(const absl::Status& status) {
  return QuoteJson({status.message().data(), status.message().size()});
}

}  // namespace

int HttpCodeOf(absl::StatusCode code) {
  using Code = absl::StatusCode;
  switch (code) {
    case Code::kOk: return 200;
    case Code::kCancelled: return 408;
    case Code::kInvalidArgument:
    case Code::kOutOfRange: return 400;
    case Code::kDeadlineExceeded: return 504;
    case Code::kNotFound: return 404;
    case Code::kAlreadyExists:
    case Code::kAborted: return 409;
    case Code::kPermissionDenied: return 403;
    case Code::kUnauthenticated: return 401;
    case Code::kResourceExhausted: return 429;
    case Code::kFailedPrecondition: return 412;
    case Code::kUnimplemented: return 501;
    case Code::kUnavailable: return 503;
    default: return 500;
  }
}

service::HttpResponse ErrorResponse(const absl::Status& status) {
  std::string text = QuoteMessage(status);
  return {HttpCodeOf(status.code()), kJsonType,
          absl::StrCat(R"({"error":)", text, R"(,"message":)", text, R"(,"code":)",
                       status.raw_code(), "}")};
}

std::string StreamErrorBody(const absl::Status& status) {
  int code = HttpCodeOf(status.code());
  return absl::StrCat(R"({"error":{"grpc_code":)", status.raw_code(), R"(,"http_code":)", code,
                      R"(,"message":)", QuoteMessage(status), R"(,"http_status":")",
                      service::HttpReasonPhrase(code), R"("}})");
}

}  // namespace kvd::etcd
