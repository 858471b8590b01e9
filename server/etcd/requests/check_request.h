// Refuses the requests of the KV service that etcd refuses before it looks at any key, with the
// same errors in the same order. Pure.
#pragma once

#include <cstddef>

#include "absl/status/status.h"
#include "etcd/import.pb.h"
#include "etcd/kv.pb.h"

namespace kvd::etcd {

// `operations_max`: of a transaction's comparisons, and of each branch; a nested one has what is
// left.
absl::Status CheckOperation(const etcdserverpb::RequestOp& operation, std::string_view prefix,
                            size_t operations_max);
absl::Status CheckRangeRequest(const etcdserverpb::RangeRequest& request);
absl::Status CheckLoad(const v1::LoadRequest& request, std::string_view prefix);

// A lease has at least and at most so many seconds.
inline constexpr int64_t kLeaseSecondsMin = 2;
inline constexpr int64_t kLeaseSecondsMax = 9'000'000'000;

}  // namespace kvd::etcd
