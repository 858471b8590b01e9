// What a transaction can do: see Client::Transact in client.h.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace kvd {

struct Condition;

// One thread at a time. Good until the function that it was given to returns.
class Transaction {
 public:
  virtual ~Transaction() = default;

  // As of one instant, with what this transaction has written; nothing if the key is missing. An
  // error ends the transaction: return it.
  virtual absl::StatusOr<std::optional<std::string>> Get(std::string_view key) = 0;
  // The same, of all keys with one request.
  virtual absl::StatusOr<std::vector<std::optional<std::string>>> MultiGet(
      const std::vector<std::string>& keys) = 0;

  // The keys of [start, end) in order, at most `limit` (0: all), and their values. An empty end: to
  // the last key. Not only changes of these rows conflict with it, but new keys among them too.
  using Rows = std::vector<std::pair<std::string, std::string>>;
  virtual absl::StatusOr<Rows> Scan(std::string_view start, std::string_view end,
                                    uint64_t limit = 0) = 0;

  // Nothing is sent before the function returns.
  virtual void Put(std::string_view key, std::string_view value) = 0;
  virtual void Delete(std::string_view key) = 0;
  // These two keep the key's TTL and lease; Put replaces them.
  // A key that is only appended or added to is not read: other clients may do so at the same time.
  virtual absl::Status Append(std::string_view key, std::string_view suffix) = 0;
  // FAILED_PRECONDITION if the value is known to be no decimal 64-bit integer, OUT_OF_RANGE if the
  // sum would be none.
  virtual absl::Status Increment(std::string_view key, int64_t delta) = 0;

  // As Put; the key is deleted when the lease ends (kvd/lease.h). If it has ended already, nothing
  // of the transaction is written: NOT_FOUND.
  virtual absl::Status PutWithLease(std::string_view /*key*/, std::string_view /*value*/,
                                    uint64_t /*lease*/) {
    return absl::UnimplementedError("this transaction has no leases");
  }
  // Deletes the keys of [start, end), all at the instant of the transaction; an empty end: to the
  // last key. Returns how many there were: the limit on scanned rows applies.
  absl::StatusOr<uint64_t> DeleteRange(std::string_view start, std::string_view end);

  // As Put; the key expires `ttl` after the commit.
  virtual absl::Status PutWithTtl(std::string_view /*key*/, std::string_view /*value*/,
                                  std::chrono::milliseconds /*ttl*/) {
    return absl::UnimplementedError("this transaction has no TTLs");
  }
  // Commits only if the condition holds, such as Held::StillHeld. Otherwise Transact returns
  // FAILED_PRECONDITION and does not retry. The condition does not see this transaction's writes.
  virtual absl::Status Require(const Condition& /*condition*/) {
    return absl::UnimplementedError("this transaction has no conditions");
  }
  // If this attempt commits, Transact calls `committed` with the commit timestamp before it
  // returns. That is the version of all written keys; without writes, the timestamp of the reads.
  virtual absl::Status OnCommit(const std::function<void(uint64_t)>& /*committed*/) {
    return absl::UnimplementedError("this transaction has no commit timestamp");
  }

  // As Scan, in descending order: the limit selects the last keys of the range.
  virtual absl::StatusOr<Rows> ScanReverse(std::string_view /*start*/, std::string_view /*end*/,
                                           uint64_t /*limit*/ = 0) {
    return absl::UnimplementedError("this transaction has no reverse scans");
  }

  // As Increment. If that creates the key, the key expires `ttl` after the commit.
  virtual absl::Status IncrementWithTtl(std::string_view /*key*/, int64_t /*delta*/,
                                        std::chrono::milliseconds /*ttl*/) {
    return absl::UnimplementedError("this transaction has no TTL operations");
  }
  // As in Client. These three do not read the key, unless the transaction also appends or adds to
  // it. That combination is INVALID_ARGUMENT if the stored key has a lease.
  virtual absl::Status SetTtl(std::string_view /*key*/, std::chrono::milliseconds /*ttl*/) {
    return absl::UnimplementedError("this transaction has no TTL operations");
  }
  virtual absl::Status ExtendTtl(std::string_view /*key*/,
                                 std::chrono::milliseconds /*extension*/) {
    return absl::UnimplementedError("this transaction has no TTL operations");
  }
  virtual absl::Status RemoveTtl(std::string_view /*key*/) {
    return absl::UnimplementedError("this transaction has no TTL operations");
  }

  // As in Client. If this attempt commits, Transact calls `created` with the key before it returns.
  // The key is unknown until then, so a later scan that could contain it is FAILED_PRECONDITION.
  using KeyCallback = std::function<void(const std::string&)>;
  virtual absl::Status PutOrdered(std::string_view /*prefix*/, std::string_view /*value*/,
                                  const KeyCallback& /*created*/ = nullptr,
                                  std::chrono::milliseconds /*ttl*/ = {}) {
    return absl::UnimplementedError("this transaction has no ordered keys");
  }
};

}  // namespace kvd
