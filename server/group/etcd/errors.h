// etcd's errors, with its codes and texts: clients compare both. Pure.
#pragma once

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::etcd {

inline constexpr char kErrorPrefix[] = "etcdserver: ";

inline absl::Status Refusal(absl::StatusCode code, absl::string_view text) {
  return {code, absl::StrCat(kErrorPrefix, text)};
}
// Whether the error is an answer for the client, and not a failure to read or to reach the group.
inline bool IsRefusal(const absl::Status& status) {
  return absl::StartsWith(status.message(), kErrorPrefix);
}

inline absl::Status Invalid(absl::string_view text) {
  return Refusal(absl::StatusCode::kInvalidArgument, text);
}
inline absl::Status Unfit(absl::string_view text) {
  return Refusal(absl::StatusCode::kFailedPrecondition, text);
}
inline absl::Status Unavailable(absl::string_view text) {
  return Refusal(absl::StatusCode::kUnavailable, text);
}
inline absl::Status Exhausted(absl::string_view text) {
  return Refusal(absl::StatusCode::kResourceExhausted, text);
}

inline absl::Status KeyNotFound() { return Invalid("key not found"); }
inline absl::Status Compacted() {
  return Refusal(absl::StatusCode::kOutOfRange, "mvcc: required revision has been compacted");
}
inline absl::Status FutureRevision() {
  return Refusal(absl::StatusCode::kOutOfRange, "mvcc: required revision is a future revision");
}
inline absl::Status LeaseNotFound() {
  return Refusal(absl::StatusCode::kNotFound, "requested lease not found");
}
inline absl::Status NoSpace() { return Exhausted("mvcc: database space exceeded"); }
inline absl::Status PermissionDenied() {
  return Refusal(absl::StatusCode::kPermissionDenied, "permission denied");
}
inline absl::Status NoLeader() { return Unavailable("no leader"); }
inline absl::Status Stopped() { return Unavailable("server stopped"); }

// Not NOT_FOUND, which clients would mistake for a missing lease.
inline absl::Status NoKeyspace(const std::string& name) {
  return Unfit(absl::StrCat("keyspace ", Printable(name), " does not exist"));
}

// kvd's own. Nothing was executed, and the store asks again.
inline absl::Status NotOpen() {
  return Unavailable("the keyspace's group is not ready yet: see kvctl op list and kvctl health");
}
inline absl::Status ReplicaBehind() { return Unavailable("the replica is behind"); }

// For a write of kvd's API that attaches one of kvd's leases.
inline absl::Status ForeignLease(const std::string& key) {
  return absl::InvalidArgumentError(
      absl::StrCat("lease_id: key ", Printable(key),
                   " is in etcd's keyspace: use a TTL, or a lease granted through etcd's API"));
}

}  // namespace kvd::etcd
