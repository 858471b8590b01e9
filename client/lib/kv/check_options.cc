#include "client/lib/kv/check_options.h"

#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "client/lib/connection/time_max.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"

namespace kvd::client {

absl::Status CheckRead(const ReadOptions& options) {
  if (options.timestamp != 0 && options.consistency != Consistency::kSnapshot) {
    return absl::InvalidArgumentError(
        absl::StrCat("timestamp is ", options.timestamp,
                     ", but consistency is not kSnapshot: the read would ignore the timestamp"));
  }
  bool stale = options.consistency == Consistency::kBoundedStale;
  if (options.staleness_max != ReadOptions().staleness_max && !stale) {
    return absl::InvalidArgumentError(absl::StrCat(
        "staleness_max is ", options.staleness_max.count(),
        " ms, but consistency is not kBoundedStale: no other replica would serve the read"));
  }
  if (options.staleness_max.count() < 0) {
    return absl::InvalidArgumentError(absl::StrCat(
        "staleness_max is ", options.staleness_max.count(), " ms, it must be at least 0"));
  }
  return absl::OkStatus();
}

absl::Status CheckTtl(const WriteOptions& options) {
  if (options.ttl.count() < 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("ttl is ", options.ttl.count(), " ms, it must be at least 0"));
  }
  auto millis = static_cast<uint64_t>(options.ttl.count());
  if (options.ttl == options.ttl.max() || millis <= kTtlMillisMax) return absl::OkStatus();
  return LimitError("ttl", kTtlMillisMax, millis, "ms");
}

absl::Status CheckNoTtl(const WriteOptions& options, std::string_view method) {
  if (options.ttl.count() == 0) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("ttl is ", options.ttl.count(), " ms, but ", ToAbsl(method),
                   " does not set a TTL from WriteOptions: only puts and Increment do"));
}

std::chrono::milliseconds OperationTtl(const Operation& operation) {
  using Type = Operation::Type;
  if (operation.type == Type::kIncrementWithTtl)
    return std::chrono::milliseconds(std::strtoll(operation.value.c_str(), nullptr, 10));
  bool has_ttl = operation.type == Type::kSetTtl || operation.type == Type::kExtendTtl ||
                 operation.type == Type::kPutOrdered;
  return std::chrono::milliseconds(has_ttl ? operation.delta : 0);
}

absl::Status CheckTtlOf(const Operation& operation) {
  using Type = Operation::Type;
  int64_t least = operation.type == Type::kSetTtl || operation.type == Type::kExtendTtl ? 1 : 0;
  int64_t millis = OperationTtl(operation).count();
  if (millis < least)
    return absl::InvalidArgumentError(
        absl::StrCat("ttl is ", millis, " ms, it must be at least ", least));
  if (static_cast<uint64_t>(millis) <= kTtlMillisMax) return absl::OkStatus();
  return LimitError("ttl", kTtlMillisMax, static_cast<uint64_t>(millis), "ms");
}

absl::StatusOr<std::chrono::milliseconds> TimeFor(std::optional<std::chrono::milliseconds> deadline,
                                                  const ClientOptions& client) {
  std::chrono::milliseconds time = deadline.value_or(client.deadline);
  if (time.count() > 0) return AtMostTimeMax(time);
  return absl::DeadlineExceededError(
      absl::StrCat(deadline.has_value() ? "" : "ClientOptions::", "deadline is ", time.count(),
                   " ms: there was no time to send anything"));
}

}  // namespace kvd::client
