// What one attempt of a transaction has read, and what it will write. Pure.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvd/client.h"
#include "proto/types/key_range.h"

namespace kvd::client {

struct KeyLifetime {
  uint64_t ttl_ms = 0;  // remaining; 0: no TTL
  bool leased = false;
};

class TransactionKeys : public Transaction {
 public:
  // Reads keys as of the instant of the attempt's first read.
  using Read = std::function<absl::StatusOr<std::vector<std::optional<Value>>>(
      const std::vector<std::string>& keys)>;

  // Reads rows of a range, likewise, and says as of when.
  struct StoredRows {
    Rows rows;
    uint64_t timestamp = 0;
  };
  using ReadRange = std::function<absl::StatusOr<StoredRows>(const ScanOptions& scan)>;
  // Reads a key's lifetime, likewise; nothing if the key is missing.
  using ReadLifetime =
      std::function<absl::StatusOr<std::optional<KeyLifetime>>(const std::string& key)>;

  TransactionKeys(Read read, ReadRange read_range, ReadLifetime read_lifetime)
      : read_(std::move(read)),
        read_range_(std::move(read_range)),
        read_lifetime_(std::move(read_lifetime)) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) override;
  absl::StatusOr<std::vector<std::optional<std::string>>> MultiGet(
      const std::vector<std::string>& keys) override;
  absl::StatusOr<Rows> Scan(std::string_view start, std::string_view end, uint64_t limit) override;
  void Put(std::string_view key, std::string_view value) override;
  void Delete(std::string_view key) override;
  absl::Status Append(std::string_view key, std::string_view suffix) override;
  absl::Status Increment(std::string_view key, int64_t delta) override;
  absl::Status PutWithLease(std::string_view key, std::string_view value, uint64_t lease) override;
  absl::Status PutWithTtl(std::string_view key, std::string_view value,
                          std::chrono::milliseconds ttl) override;
  absl::Status Require(const Condition& condition) override;
  absl::Status OnCommit(const std::function<void(uint64_t)>& committed) override;
  absl::StatusOr<Rows> ScanReverse(std::string_view start, std::string_view end,
                                   uint64_t limit) override;
  absl::Status PutOrdered(std::string_view prefix, std::string_view value,
                          const KeyCallback& created, std::chrono::milliseconds ttl) override;

  // transaction_ttl.cc
  // As Put, but the key keeps its TTL and lease, also one that this transaction has given it.
  absl::Status PutKeepingLifetime(const std::string& key, const std::string& value);
  absl::Status IncrementWithTtl(std::string_view key, int64_t delta,
                                std::chrono::milliseconds ttl) override;
  absl::Status SetTtl(std::string_view key, std::chrono::milliseconds ttl) override;
  absl::Status ExtendTtl(std::string_view key, std::chrono::milliseconds extension) override;
  absl::Status RemoveTtl(std::string_view key) override;

  // Runs the callbacks of PutOrdered and OnCommit.
  void NoteCommitted(uint64_t timestamp, const std::vector<std::string>& ordered_keys) const;
  const std::vector<Condition>& required() const { return required_; }
  // In milliseconds; 0: none.
  uint64_t TtlOf(const std::string& key) const { return keys_.at(key).ttl_ms; }

  // That every key, and every range, still is as it was read.
  std::vector<Condition> Conditions() const;
  std::vector<Operation> Operations() const;
  bool Writes(const std::string& key) const { return keys_.contains(key) && keys_.at(key).write; }
  // The lease that the key is put with; 0: none.
  uint64_t LeaseOf(const std::string& key) const { return keys_.at(key).lease; }
  // Whether the key's put stands for modifications, and so must keep its TTL and lease.
  bool KeepsLifetime(const std::string& key) const { return keys_.at(key).keeps_lifetime; }
  // A condition on the whole range of each scan, whatever its limit.
  const std::vector<Condition>& scanned() const { return scanned_; }
  // The first error of a read.
  const absl::Status& failure() const { return failure_; }

 private:
  struct Key {
    bool read = false;
    uint64_t version = 0;  // as it was read; 0: the key was missing
    std::optional<std::string> value;
    // What becomes of it. If the key IsKnown, `value` is the result.
    std::optional<Operation> write;
    uint64_t lease = 0;
    uint64_t ttl_ms = 0;
    bool keeps_lifetime = false;
  };

  absl::Status Fetch(const std::vector<std::string>& keys);
  absl::Status FetchUnknown(const std::vector<std::string>& missing);
  // Whether the key's value is known without reading it.
  static bool IsKnown(const Key& key);
  absl::Status Know(std::string_view name);
  // Adds an append or an increment to the write of a known key; `value` is its result.
  static void Modify(Key* key, Operation change, std::string value);
  // Applies a write that was made before its key was read.
  absl::Status Replay(const Operation& blind);
  absl::StatusOr<Rows> ScanRange(const KeyRange& range, uint64_t limit, bool reverse);
  absl::Status CheckNoOrderedPutIn(const KeyRange& range) const;

  // transaction_ttl.cc
  absl::Status ChangeTtl(const Operation& change);
  // No single operation modifies a value and changes its TTL. So this replaces the key's pending
  // modification or TTL change with a put that has the resulting value and TTL.
  absl::Status ConvertToPut(const std::string& name);
  // Calls ConvertToPut if the key has a pending TTL change.
  absl::Status PrepareToModify(std::string_view name);

  const Read read_;
  const ReadRange read_range_;
  const ReadLifetime read_lifetime_;
  std::map<std::string, Key, std::less<>> keys_;
  std::vector<std::pair<Operation, KeyCallback>> ordered_puts_;
  std::vector<Condition> ranges_;
  std::vector<Condition> scanned_;
  std::vector<Condition> required_;
  std::vector<std::function<void(uint64_t)>> on_commit_;
  absl::Status failure_;
};

}  // namespace kvd::client
