// The rights that a request needs: from the declaration beside its RPC, and from its fields. Pure.
#pragma once

#include <google/protobuf/message.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"

namespace kvd::acl {

// The least that a caller must be.
enum class Level : uint8_t { kAnybody, kUser, kMonitor, kAdmin, kStore };

enum class Right : uint8_t { kRead, kWrite, kJob };
inline constexpr const char* kRightNames[] = {"read", "write", "job"};

// A right on keys. The views point into the request, or into Need::derived_keys.
struct Use {
  enum class Shape : uint8_t { kKey, kPrefix, kRange };
  Right right;
  Shape shape;
  std::string_view start;
  std::string_view end = {};  // of a range; empty: to the last key
};

// What a request does with the leases that it names.
enum class LeaseUse : uint8_t { kShow, kShowKeys, kKeepAlive, kGrant, kAttach, kRevoke };

struct Need {
  std::string_view action;  // the message's name without "Request"
  Level level = Level::kStore;
  bool changes = false;     // data or the cluster
  bool has_effect = false;  // although the audit log may treat it as a read
  bool forwarded = false;   // by a store, which has checked and audited the request
  absl::InlinedVector<Use, 2> uses;
  uint64_t reads_at = 0;  // the timestamp from which it reads the history; 0: the present
  uint64_t job = 0;       // the caller must have submitted this job, and still have its rights
  std::vector<uint64_t> leases = {};  // the caller must have access to them: lease_access.h
  LeaseUse lease_use = LeaseUse::kAttach;
  std::shared_ptr<std::deque<std::string>> derived_keys = nullptr;
  bool admits_former_user = false;  // the caller checks that it renews only that user's leases
};

// A message that is no declared request is for stores alone. A JobSpec needs what its job does.
Need NeedOf(const google::protobuf::Message& request);

}  // namespace kvd::acl
