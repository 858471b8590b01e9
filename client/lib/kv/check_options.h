// Whether a call can do what its options ask for. Told before anything is sent: an option that was
// left out silently would store a value for ever, or read another instant than the caller believes.
#pragma once

#include <optional>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvd/client.h"

namespace kvd::client {

absl::Status CheckRead(const ReadOptions& options);
// Of Put, and of a `method` whose values don't expire.
absl::Status CheckTtl(const WriteOptions& options);
absl::Status CheckNoTtl(const WriteOptions& options, std::string_view method);

// Whether the optional TTL of a put or an increment is set.
inline bool IsFinite(std::chrono::milliseconds ttl) { return ttl.count() != 0 && ttl != ttl.max(); }
// The TTL or the extension that the operation carries; 0 if it has none.
std::chrono::milliseconds OperationTtl(const Operation& operation);
absl::Status CheckTtlOf(const Operation& operation);

// How long a call may take that names this deadline, or none; at most kTimeMax. DEADLINE_EXCEEDED
// if no time is left.
absl::StatusOr<std::chrono::milliseconds> TimeFor(std::optional<std::chrono::milliseconds> deadline,
                                                  const ClientOptions& client);

}  // namespace kvd::client
