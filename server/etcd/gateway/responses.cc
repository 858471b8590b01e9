#include "server/etcd/gateway/responses.h"

#include "absl/strings/str_cat.h"
#include "server/etcd/gateway/json.h"

namespace kvd::etcd {
namespace {

std::string QuoteMessage(const absl::Status& status) {
  return QuoteJson({status.message().data(), status.message().size()});
}

}  // namespace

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
