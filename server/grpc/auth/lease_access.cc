#include "server/grpc/auth/lease_access.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "server/request/protocol/lease_check.h"

namespace kvd::service {
namespace {

using acl::LeaseUse;

bool Permits(const acl::Rights& user, acl::Right right, acl::Use::Shape shape,
             std::string_view key) {
  acl::Need need{.level = acl::Level::kUser};
  need.uses.push_back({right, shape, key});
  return user.Check(need).ok();
}

absl::Status CheckLeaseKeys(const acl::Rights& user, LeaseUse use,
                            const v1::LeaseResponse::Lease& lease) {
  bool reads = use == LeaseUse::kShow || use == LeaseUse::kShowKeys;
  acl::Right right = reads ? acl::Right::kRead : acl::Right::kWrite;
  auto denied = [&](const char* keys) {
    return absl::PermissionDeniedError(
        absl::StrCat("user ", user.name(), " has no ", acl::kRightNames[static_cast<size_t>(right)],
                     " permission on ", keys, " of lease ", lease.lease_id()));
  };
  auto permitted = std::count_if(lease.keys().begin(), lease.keys().end(), [&](const auto& key) {
    return Permits(user, right, acl::Use::Shape::kKey, key);
  });
  // One key is enough for a renewal: earlier versions let other users attach keys to a lease.
  if (permitted > 0 && (use == LeaseUse::kKeepAlive || use == LeaseUse::kGrant))
    return absl::OkStatus();
  if (permitted < lease.keys_size()) return denied("a key");
  if (use == LeaseUse::kRevoke && lease.more_keys() &&
      !Permits(user, right, acl::Use::Shape::kPrefix, ""))
    return denied("all keys, as is needed for over 1,000 keys");
  return absl::OkStatus();
}

}  // namespace

bool AccessDependsOnKeys(const acl::Rights& user, LeaseUse use,
                         const v1::LeaseResponse::Lease& lease) {
  if (lease.ttl_ms() == 0) return use == LeaseUse::kShowKeys;  // its keys may still be there
  return lease.owner().empty() ||
         (user.Is(lease.owner(), lease.owner_id()) && use == LeaseUse::kShowKeys);
}

absl::Status CheckLeaseAccess(const acl::Rights& user, LeaseUse use,
                              const v1::LeaseResponse::Lease& lease) {
  if (lease.ttl_ms() == 0 && use == LeaseUse::kAttach) return lease::NoLeaseToAttachError();
  if (!lease.owner().empty() && !user.Is(lease.owner(), lease.owner_id()))
    return lease::NotOwnerError(user.name(), lease.lease_id());
  return AccessDependsOnKeys(user, use, lease) ? CheckLeaseKeys(user, use, lease)
                                               : absl::OkStatus();
}

}  // namespace kvd::service
