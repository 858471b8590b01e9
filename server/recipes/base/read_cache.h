// The reads of one try of a transaction. A read that cannot be answered immediately returns the
// pending status; its result is stored when it arrives. Lives on the context's loop.
#pragma once

#include <compare>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/types/span.h"
#include "proto/foundation/runtime/lifetime.h"
#include "proto/types/key_range.h"
#include "server/recipes/base/context.h"

namespace kvd::served {

// The error of a read whose result has yet to arrive.
absl::Status PendingStatus();

struct ScanSpec {
  std::string start;
  std::string end;
  uint64_t limit = 0;  // 0: all rows
  bool reverse = false;
  bool keys_only = false;
  // The scan ends with the page in which its rows reach this size; 0: no bound.
  size_t bytes_max = 0;
  // Reads no rows, only the highest timestamp of the range's groups.
  bool probe = false;
  // Reads at this timestamp, whatever the other reads use. Such a scan must not be validated.
  uint64_t timestamp = 0;

  auto operator<=>(const ScanSpec&) const = default;
};

struct ScanResult {
  std::vector<v1::ScanResponse::Row> rows;
  bool truncated = false;  // by `bytes_max`
  // The parts of the range that the rows depend on, each with the timestamp of its read.
  std::vector<std::pair<KeyRange, uint64_t>> parts;
};

struct StoredKey {
  std::optional<v1::Version> version;
  uint64_t read_at = 0;
};

class ReadCache {
 public:
  // `arrived` is called after each read that was pending.
  ReadCache(const Context* context, uint64_t owner, std::function<void()> arrived)
      : context_(*context), owner_(owner), arrived_(std::move(arrived)) {}

  // Forgets all results. Later reads are at this timestamp; 0: each one is linearizable.
  void Reset(uint64_t snapshot);
  uint64_t snapshot() const { return snapshot_; }
  // Uses a client's results in place of the stored data. They have no versions.
  void Assume(const v1::TransactionPlan& plan);

  // Reads the keys in order. Once the cache has `bytes_max`, it stops after the first `keys_min`.
  // Returns the number of leading keys that Find knows.
  absl::StatusOr<size_t> Fetch(absl::Span<const std::string> keys, size_t keys_min,
                               size_t bytes_max);
  using Key = std::pair<const std::string, StoredKey>;
  // Requires: the key was fetched. Results stay valid until Reset.
  const Key& Find(const std::string& key) const { return *keys_.find(key); }
  absl::StatusOr<const ScanResult*> Scan(const ScanSpec& spec);
  // The response to any other request, which is executed once. Its errors are not failures.
  absl::StatusOr<const ResponseItem*> Execute(RequestItem request);

  bool pending() const { return pending_; }
  // The first error of a read. All later reads return it.
  const absl::Status& failure() const { return failure_; }

 private:
  // Sends the request. Returns whether `store` has already been called with its response.
  bool Send(RequestItem request, std::function<void(ResponseItem)> store);
  void StoreKeys(std::vector<std::string> keys, ResponseItem response);

  struct OpenScan {
    ScanResult result;
    v1::ScanRequest rest;
    size_t bytes = 0;
    bool done = false;
  };
  void StorePage(const ScanSpec& spec, OpenScan* scan, ResponseItem response);
  // Lets the loop run other tasks between the pages of long scans. Returns whether it did.
  bool Yield();

  const Context& context_;
  const uint64_t owner_;
  const std::function<void()> arrived_;
  uint64_t snapshot_ = 0;
  std::map<std::string, StoredKey> keys_;
  std::map<ScanSpec, OpenScan> scans_;
  std::map<std::string, ResponseItem> responses_;  // by their serialised requests
  size_t bytes_ = 0;                               // of the values in `keys_`
  size_t keys_per_request_ = 0;                    // 0: the most that a request may have
  size_t rows_since_yield_ = 0;
  bool pending_ = false;
  bool sending_ = false;
  absl::Status failure_;
  Lifetime lifetime_;
};

}  // namespace kvd::served
