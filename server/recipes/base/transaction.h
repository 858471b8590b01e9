// The view that the body of an operation has of the keys: see runner.h. A read may fail with the
// pending status. The body must return that status like any other error, and is run again when the
// result has arrived, so it must have no effect that cannot be repeated.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/recipes/base/read_cache.h"

namespace kvd::served {

// A response stops adding values at this size.
inline constexpr size_t kResponseBytesTarget = 4 << 20;

// Whether the result of a transaction depends on a read.
enum class Validation {
  kValidated,  // a commit requires it to be unchanged; without writes, all such reads are atomic
  kNone,
};

class Transaction {
 public:
  // Null for a missing key. Valid until the body returns.
  using Value = const v1::Version*;

  // `acquire` implements Serialize.
  Transaction(ReadCache* reads, int failed_tries, std::function<bool(const std::string&)> acquire)
      : reads_(*reads), failed_tries_(failed_tries), acquire_(std::move(acquire)) {}

  // These three see the transaction's own writes, which have the version 0.
  absl::StatusOr<Value> Get(const std::string& key, Validation = Validation::kValidated);
  absl::StatusOr<std::vector<Value>> MultiGet(absl::Span<const std::string> keys,
                                              Validation = Validation::kValidated);
  // Reads the first `keys_min` keys, and as many more as about kResponseBytesTarget allows.
  absl::StatusOr<std::vector<Value>> MultiGetSome(absl::Span<const std::string> keys,
                                                  size_t keys_min,
                                                  Validation = Validation::kValidated);
  // Does not see the transaction's own writes. In a plan, it must be validated, and have neither
  // `keys_only` nor `bytes_max`.
  absl::StatusOr<const ScanResult*> Scan(const ScanSpec& spec, Validation = Validation::kValidated);
  // Requires: the key was read.
  uint64_t ReadTimestamp(const std::string& key) const { return reads_.Find(key).second.read_at; }
  // See ReadCache.
  absl::StatusOr<const ResponseItem*> Execute(RequestItem request) {
    return reads_.Execute(std::move(request));
  }
  // Makes all reads use this timestamp. Call it before the first read that the result depends on.
  // It returns the pending status once. Such a transaction must not write.
  absl::Status ReadAt(uint64_t timestamp);
  // The timestamp of all reads; 0: they read the present.
  uint64_t snapshot() const { return reads_.snapshot(); }

  // Requires a version without reading it; 0: the key is missing.
  void Require(const std::string& key, uint64_t version);
  void Require(v1::Condition condition) { required_.push_back(std::move(condition)); }
  // The number of commits whose conditions have failed.
  int failed_tries() const { return failed_tries_; }

  // The result may be given a TTL or a lease.
  v1::BatchOperation::Put* Put(const std::string& key, std::string value);
  void Delete(const std::string& key) { Write(key)->mutable_delete_(); }
  bool has_writes() const { return !writes_.empty(); }

  // Appends the conditions and the writes to a batch that the body commits itself, and forgets
  // them.
  void Export(v1::BatchRequest* batch);

  // Waits until no other transaction of this loop has passed this call with the same key. They
  // would only conflict. A body may call it for one key.
  absl::Status Serialize(const std::string& key);
  // Called with the timestamp of the commit, before the transactions that wait in Serialize run.
  void OnCommit(std::function<void(uint64_t)> committed) {
    on_commit_.push_back(std::move(committed));
  }
  // Called instead if the writes were sent, but are not known to have been applied by this try.
  void OnFailure(std::function<void()> failed) { on_failure_.push_back(std::move(failed)); }
  // If the commit fails, other writes to the keys of its conditions wait for the next try.
  void Reserve() { reserves_ = true; }

 private:
  friend class Execution;

  v1::BatchOperation* Write(const std::string& key);
  Value ValueOf(const std::string& key, Validation validation);
  // The lowest and the highest timestamp of the validated reads; 0 if there were none.
  std::pair<uint64_t, uint64_t> ReadTimestamps() const;
  // Whether all validated reads have the results that they had at the lowest of these.
  bool IsAtomic() const;
  // Moves the conditions and the writes to the batch. The first condition is on `primary`.
  void MoveTo(const std::string& primary, v1::BatchRequest* batch);
  void MoveTo(v1::TransactionPlan* plan);

  ReadCache& reads_;
  const int failed_tries_;
  const std::function<bool(const std::string&)> acquire_;
  std::vector<const ReadCache::Key*> keys_;  // validated, in the order of their reads
  std::vector<std::pair<ScanSpec, const ScanResult*>> scans_;  // likewise
  std::vector<v1::Condition> required_;
  struct Written {
    v1::BatchOperation operation;
    v1::Version version;  // set when it is read
  };
  std::map<std::string, Written> writes_;
  std::vector<std::function<void(uint64_t)>> on_commit_;
  std::vector<std::function<void()>> on_failure_;
  uint64_t wanted_snapshot_ = 0;
  bool serialized_ = false;
  bool blocked_ = false;  // in Serialize
  bool reserves_ = false;
};

}  // namespace kvd::served
