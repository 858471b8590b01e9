#include "server/request/protocol/lease_check.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/names/user_names.h"
#include "proto/types/error.h"

namespace kvd::lease {
namespace {

absl::Status CheckTtl(const v1::LeaseRequest& request) {
  uint64_t ttl_ms = request.ttl_ms();
  if (request.action() != v1::LeaseRequest::GRANT) {
    return ttl_ms == 0 ? absl::OkStatus()
                       : absl::InvalidArgumentError("ttl_ms has no effect unless action is GRANT");
  }
  if (ttl_ms < kLeaseMillisMin) return LimitError("ttl_ms", kLeaseMillisMin, ttl_ms, "ms");
  if (ttl_ms > kLeaseMillisMax) return LimitError("ttl_ms", kLeaseMillisMax, ttl_ms, "ms");
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckLease(const v1::LeaseRequest& request) {
  if (!v1::LeaseRequest::Action_IsValid(request.action())) {
    return LimitError("action", v1::LeaseRequest::REVOKE, static_cast<uint64_t>(request.action()),
                      "");
  }
  auto named = static_cast<size_t>(request.lease_ids_size());
  bool one = request.action() == v1::LeaseRequest::REVOKE || request.keys();
  bool some = one || request.action() == v1::LeaseRequest::KEEP_ALIVE;
  size_t most = one || request.action() == v1::LeaseRequest::GRANT ? 1 : kLeasesNamedMax;
  if (some && named == 0) return LimitError("lease_ids", 1, 0, "leases");
  if (named > most) return LimitError("lease_ids", most, named, "leases");
  if (request.keys() && request.action() != v1::LeaseRequest::SHOW)
    return absl::InvalidArgumentError("keys has no effect unless action is SHOW");
  if (request.has_restore() && request.action() != v1::LeaseRequest::GRANT)
    return absl::InvalidArgumentError("restore has no effect unless action is GRANT");
  if (size_t bytes = request.restore().owner().size(); bytes > kOwnerBytesMax)
    return LimitError("restore.owner", kOwnerBytesMax, bytes, "bytes");
  return CheckTtl(request);
}

absl::Status NotOwnerError(const std::string& user, uint64_t lease) {
  return absl::PermissionDeniedError(absl::StrCat("user ", user, " does not own lease ", lease));
}

absl::Status NoLeaseToAttachError() {
  return absl::NotFoundError(
      "lease_id: the lease has expired, was revoked or never existed; nothing was written");
}

}  // namespace kvd::lease
