#include "server/console/kv/routes.h"

#include <optional>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/units/duration.h"
#include "proto/types/error.h"
#include "proto/types/page_token.h"
#include "server/console/kv/key_write.h"
#include "server/console/kv/range_deletion.h"
#include "server/console/kv/reads.h"
#include "server/console/kv/url.h"

namespace kvd::console {
namespace {

KvFailure InvalidRequest(const std::string& message, int code = 400) {
  return {absl::InvalidArgumentError(message), code};
}

// Refuses the parts of a request that would otherwise be ignored, with a result that the client
// does not expect.
std::optional<KvFailure> CheckContent(const service::HttpRequest& request) {
  if (request.method != "PUT" && request.method != "POST" && !request.body.empty())
    return InvalidRequest(request.method + " takes no body: its parameters belong in the URL");
  if (request.body.size() > kValueBytesMax)
    return KvFailure{LimitError("value", kValueBytesMax, request.body.size(), "bytes"), 413};
  if (request.method == "GET" || request.method == "HEAD") return std::nullopt;
  const std::string encoding = request.Field("content-encoding").value_or("identity");
  if (!absl::EqualsIgnoreCase(encoding, "identity"))
    return InvalidRequest("Content-Encoding " + Printable(encoding) + " is not supported", 415);
  if (request.Field("content-range"))
    return InvalidRequest("Content-Range is not supported: send the whole value");
  if (request.Field("if-unmodified-since"))
    return InvalidRequest("If-Unmodified-Since is not supported: use If-Match with an ETag");
  return std::nullopt;
}

class KvRouter {
 public:
  KvRouter(const service::HttpRequest& request, std::string key, Preconditions conditions)
      : request_(request),
        key_(std::move(key)),
        conditions_(std::move(conditions)),
        query_(request.query) {}

  KvRoute Route() {
    const bool prefix = query_.Flag("prefix", ": write /kv/PREFIX?prefix") ||
                        (request_.method == "POST" && key_.ends_with('/'));
    KvRoute route = prefix ? ForPrefix() : ForKey();
    const auto* failure = std::get_if<KvFailure>(&route);
    if (failure != nullptr && failure->code == 405) return route;
    if (absl::Status valid = query_.Finish(); !valid.ok()) return KvFailure{valid};
    return route;
  }

 private:
  KvRoute ForKey() {
    const std::string& method = request_.method;
    if (key_.empty()) Refuse("the key is empty: use /kv/KEY, or GET /kv/?prefix to list all keys");
    if (method == "GET" || method == "HEAD") return Get();
    if (method == "PUT") return Put();
    if (method == "PATCH") return ChangeTtl();
    if (method == "DELETE") return Delete();
    return WrongMethod(
        "a key", "GET, HEAD, PUT, PATCH, DELETE",
        method == "POST" ? "; to create an ordered key, end the path with / or add ?prefix" : "");
  }

  KvRoute ForPrefix() {
    const std::string& method = request_.method;
    RefuseConditions("a prefix");
    if (method == "GET" || method == "HEAD") return List();
    if (method == "POST") return PutOrdered();
    if (method == "DELETE") return DeletePrefix();
    return WrongMethod("a prefix", "GET, HEAD, POST, DELETE", "");
  }

  KvRoute Get() {
    if (!query_.Flag("ttl", ": to change a TTL, use PATCH"))
      return MakeValueRead(key_, conditions_);
    RefuseConditions("reading a TTL");
    return MakeTtlRead(key_);
  }

  KvRoute Put() {
    const std::string ttl = query_.Text("ttl").value_or("none");
    if (ttl == "keep") {
      v1::BatchOperation operation;
      operation.set_key(key_);
      operation.mutable_put()->set_value(request_.body);
      operation.mutable_put()->set_keep_lifetime(true);
      return MakeKeyWrite(std::move(operation), conditions_);
    }
    v1::PutRequest put;
    put.set_key(key_);
    put.set_value(request_.body);
    put.set_ttl_ms(TtlMillis("ttl", ttl, "none"));
    return MakeKeyWrite(std::move(put), conditions_);
  }

  KvRoute ChangeTtl() {
    const std::optional<std::string> ttl = query_.Text("ttl");
    const std::optional<std::string> extension = query_.Text("extend_ttl");
    if (ttl.has_value() == extension.has_value())
      return InvalidRequest("PATCH needs exactly one of the query parameters ttl and extend_ttl");
    v1::BatchOperation operation;
    operation.set_key(key_);
    v1::BatchOperation::ChangeTtl* change = operation.mutable_change_ttl();
    if (extension) {
      change->set_extend_ms(TtlMillis("extend_ttl", *extension, nullptr));
    } else if (uint64_t millis = TtlMillis("ttl", *ttl, "none"); millis != 0) {
      change->set_set_ms(millis);
    } else {
      change->set_remove(true);
    }
    return MakeKeyWrite(std::move(operation), conditions_);
  }

  KvRoute Delete() {
    v1::DeleteRequest deletion;
    deletion.set_key(key_);
    return MakeKeyWrite(std::move(deletion), conditions_);
  }

  KvRoute List() {
    const KeyRange bounds{Bound("start"), Bound("end")};
    if (query_.Flag("count")) return MakeKeyCount(Narrow(bounds, "", false));
    const bool reverse = query_.Flag("reverse");
    v1::ScanRequest scan =
        ScanRequestFor(Narrow(bounds, query_.Text("page_token").value_or(""), reverse));
    scan.set_reverse(reverse);
    scan.set_keys_only(query_.Flag("keys_only"));
    const std::string text = query_.Text("limit").value_or("1000");
    uint32_t limit = 0;
    if (!absl::SimpleAtoi(text, &limit) || limit == 0)
      Refuse(absl::StrCat("limit ", Printable(text), " is not an integer from 1 to ", UINT32_MAX));
    scan.set_limit(limit);
    return MakeListing(std::move(scan));
  }

  KvRoute PutOrdered() {
    v1::BatchOperation operation;
    operation.set_key(key_);
    v1::BatchOperation::OrderedPut* put = operation.mutable_ordered_put();
    put->set_value(request_.body);
    put->set_ttl_ms(TtlMillis("ttl", query_.Text("ttl").value_or("none"), "none"));
    return MakeKeyWrite(std::move(operation), {});
  }

  KvRoute DeletePrefix() {
    const bool force = query_.Flag("force");
    const bool dry_run = query_.Flag("dry_run");
    if (key_.empty())
      return InvalidRequest("the prefix is empty; to delete all keys, use kvctl delete --all");
    if (!key_.ends_with('/') && !force) {
      return InvalidRequest(absl::StrCat("the prefix ", Printable(key_),
                                         " does not end with /, so it also covers keys such as ",
                                         Printable(key_ + "2/x"), "; to delete them, add &force"));
    }
    const KeyRange range{key_, PrefixEnd(key_)};
    return dry_run ? MakeKeyCount(range) : MakeRangeDeletion(range);
  }

  // A bound that was meant as relative to the prefix would silently select all keys or none.
  std::string Bound(const char* name) {
    std::string bound = query_.Text(name).value_or("");
    if (!bound.empty() && !bound.starts_with(key_)) {
      Refuse(absl::StrCat(name, " ", Printable(bound), " must be a whole key with the prefix ",
                          Printable(key_)));
    }
    return bound;
  }

  KeyRange Narrow(const KeyRange& bounds, const std::string& page_token, bool reverse) {
    absl::StatusOr<KeyRange> range = NarrowScanRange(bounds, key_, page_token, reverse);
    query_.Check(range.status());
    return range.value_or(bounds);
  }

  uint64_t TtlMillis(const char* name, const std::string& text, const char* zero_word) {
    absl::StatusOr<absl::Duration> ttl =
        units::ParseDuration(name, text,
                             {.min = absl::Milliseconds(1),
                              .max = absl::Milliseconds(kTtlMillisMax),
                              .default_unit = absl::Seconds(1),
                              .zero_word = zero_word});
    query_.Check(ttl.status());
    return static_cast<uint64_t>(absl::ToInt64Milliseconds(ttl.value_or(absl::ZeroDuration())));
  }

  KvFailure WrongMethod(const char* target, const char* allowed, const char* advice) const {
    KvFailure failure = InvalidRequest(
        absl::StrCat(target, " takes ", allowed, ", but not ", Printable(request_.method), advice),
        405);
    failure.fields.emplace_back("Allow", allowed);
    return failure;
  }

  void RefuseConditions(const char* target) {
    if (!conditions_.empty())
      Refuse(absl::StrCat("If-Match and If-None-Match are not supported for ", target));
  }
  // Route then returns this error instead of the exchange.
  void Refuse(const std::string& message) { query_.Check(absl::InvalidArgumentError(message)); }

  const service::HttpRequest& request_;
  const std::string key_;  // or the prefix
  const Preconditions conditions_;
  QueryParameters query_;
};

}  // namespace

KvRoute RouteKvRequest(const service::HttpRequest& request) {
  absl::StatusOr<std::string> key = KeyOfPath(request.path);
  if (!key.ok()) return KvFailure{key.status()};
  if (key->size() > kKeyBytesMax)
    return KvFailure{LimitError("key", kKeyBytesMax, key->size(), "bytes"), 414};
  if (std::optional<KvFailure> failure = CheckContent(request)) return *failure;
  absl::StatusOr<Preconditions> conditions = Preconditions::Parse(request.fields);
  if (!conditions.ok()) return KvFailure{conditions.status()};
  return KvRouter(request, *std::move(key), *std::move(conditions)).Route();
}

}  // namespace kvd::console
