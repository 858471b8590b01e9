#include "server/request/protocol/request_keys.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"
#include "server/request/protocol/change_page.h"
#include "server/request/protocol/client_ranges.h"
#include "server/request/protocol/lease_check.h"

namespace kvd::service {
namespace {

using KeyVisitor = absl::FunctionRef<void(const std::string&)>;

template <class Messages>
void VisitKeysOf(const Messages& messages, KeyVisitor visit) {
  for (const auto& message : messages) visit(message.key());
}

// By the fields that the request's message has: another operation needs nothing here.
template <class Request>
void VisitKeys(const Request& request, KeyVisitor visit) {
  if constexpr (requires { request.key(); }) visit(request.key());
  if constexpr (requires { request.range(); }) visit(request.range().start());
  if constexpr (requires { request.operations(); }) VisitKeysOf(request.operations(), visit);
  if constexpr (requires { request.otherwise(); }) VisitKeysOf(request.otherwise(), visit);
  if constexpr (requires { request.conditions(); }) VisitKeysOf(request.conditions(), visit);
}

// CheckLimits: for each operation that reads. This one is for those that read one key.
template <class Request>
absl::Status CheckLimits(const Request& request) {
  return CheckKey("key", request.key());
}

absl::Status CheckLimits(const v1::MultiGetRequest& request) {
  if (request.keys().empty()) return LimitError("keys", 1, 0, "keys");
  if (static_cast<size_t>(request.keys_size()) > kMultiGetKeysMax) {
    return LimitError("keys", kMultiGetKeysMax, static_cast<uint64_t>(request.keys_size()), "keys");
  }
  for (const std::string& key : request.keys()) {
    absl::Status valid = CheckKey("keys", key);
    if (!valid.ok()) return valid;
  }
  return absl::OkStatus();
}

absl::Status CheckLimits(const v1::ScanRequest& request) {
  // NormalizeRanges replaces an empty range before a group sees it.
  const bool empty = HasEqualBounds(request.range()) && !request.header().forwarded();
  absl::Status status = empty ? absl::OkStatus() : CheckRange(request.range());
  if (!status.ok() || request.page_bytes() == 0) return status;
  if (request.page_bytes() >= kScanPageBytesMin && request.page_bytes() <= kScanPageBytesMax)
    return status;
  return LimitError(
      "page_bytes",
      request.page_bytes() < kScanPageBytesMin ? kScanPageBytesMin : kScanPageBytesMax,
      request.page_bytes(), "bytes");
}

absl::Status CheckLimits(const v1::LocateRequest& request) {
  if (!request.end().empty() && request.end() <= request.start()) {
    return absl::InvalidArgumentError(absl::StrCat("end: ", Printable(request.end()),
                                                   " is not greater than start, ",
                                                   Printable(request.start())));
  }
  if (request.limit() > kLocateShardsMax)
    return LimitError("limit", kLocateShardsMax, request.limit(), "shards");
  return absl::OkStatus();
}

absl::Status CheckLimits(const v1::LeaseRequest& request) { return lease::CheckLease(request); }

absl::Status CheckLimits(const v1::EtcdReadRequest&) { return absl::OkStatus(); }

absl::Status CheckLimits(const v1::ChangesRequest& request) {
  // It may be the bound of a range.
  if (request.key().empty()) return LimitError("key", 1, 0, "bytes");
  if (request.key().size() > kKeyBytesMax + 1)
    return LimitError("key", kKeyBytesMax + 1, request.key().size(), "bytes");
  return watch::CheckWatch(request.watch());
}

}  // namespace

void ForEachKey(const RequestItem& item, KeyVisitor f) {
  WithOperation(item, [&](auto operation) {
    if constexpr (!Reads(operation.kKind)) VisitKeys(operation.RequestOf(item), f);
  });
}

absl::Status CheckRead(const RequestItem& item) {
  return WithOperation(item, [&](auto operation) {
    if constexpr (Reads(operation.kKind) &&
                  !kv::RecipeRequest<typename decltype(operation)::Request>)
      return CheckLimits(operation.RequestOf(item));
    return absl::OkStatus();
  });
}

}  // namespace kvd::service
