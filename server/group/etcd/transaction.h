// Evaluates one request of etcd's KV service: its response, and the changes that it would make.
// Writes nothing. Deterministic: every replica finds the same, and refuses the same.
#pragma once

#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "etcd/kv.pb.h"
#include "server/group/etcd/keyspace_reader.h"

namespace kvd::etcd {

// Of one request that is evaluated in one step: it holds up the group's loop, and its response must
// fit into a message between stores.
inline constexpr size_t kVisitedKeysMax = 250'000;
inline constexpr size_t kVisitedBytesMax = 256 << 20;
inline constexpr size_t kReturnedBytesMax = 12 << 20;

struct Change {
  std::string key;  // with kvd's prefix
  Stamp stamp;      // of a delete: !exists()
  std::string value;
  int64_t lease_before = 0;
  uint64_t bytes_before = 0;  // ChargedBytes of the live version; 0: there is none
  bool replaced = false;      // a later change of the same request has the same key
};

class Transaction {
 public:
  // `reader` and the function behind `scan` outlive it.
  Transaction(const KeyspaceReader* reader, RangeScanner scan) : reader_(*reader), scan_(scan) {}

  // An error that is no refusal (errors.h) means that the state could not be read.
  absl::Status Run(const etcdserverpb::RequestOp& request, etcdserverpb::ResponseOp* response);

  // Adds a change. Later reads see it.
  void Add(Change change);
  // A change of the key, with its `lease_before` and `bytes_before` after the changes so far.
  absl::StatusOr<Change> BeginChange(const std::string& key);
  // In order.
  const std::deque<Change>& changes() const { return changes_; }

 private:
  using Operations = google::protobuf::RepeatedPtrField<etcdserverpb::RequestOp>;

  // The revision after the changes so far.
  int64_t revision() const { return reader_.keyspace().revision + (changes_.empty() ? 0 : 1); }
  // Visits the keys as they are after the changes so far, or at the revision if that is positive.
  absl::Status Visit(const KeyRange& range, int64_t revision, RowVisitor visit);
  absl::Status CountReturned(size_t bytes);

  // Evaluates the comparisons, nested ones too, and notes them in `succeeded`.
  absl::Status Choose(const etcdserverpb::TxnRequest& txn, etcdserverpb::TxnResponse* out);
  absl::StatusOr<bool> Holds(const etcdserverpb::Compare& compare);
  // Calls `check` for each chosen operation that is no transaction.
  static absl::Status CheckChosen(
      const etcdserverpb::TxnRequest& txn, const etcdserverpb::TxnResponse& chosen,
      absl::FunctionRef<absl::Status(const etcdserverpb::RequestOp&)> check);
  absl::Status CheckPut(const etcdserverpb::PutRequest& put);
  absl::Status CheckLease(int64_t lease) const;
  absl::Status CheckRange(const etcdserverpb::RangeRequest& range) const;

  absl::Status Execute(const etcdserverpb::RequestOp& request, etcdserverpb::ResponseOp* response);
  absl::Status Range(const etcdserverpb::RangeRequest& request, etcdserverpb::RangeResponse* out);
  absl::Status Put(const etcdserverpb::PutRequest& request, etcdserverpb::PutResponse* out);
  absl::Status Delete(const etcdserverpb::DeleteRangeRequest& request,
                      etcdserverpb::DeleteRangeResponse* out);

  const KeyspaceReader& reader_;
  const RangeScanner scan_;
  std::deque<Change> changes_;
  std::map<std::string_view, Change*> last_;  // of each key
  size_t visited_keys_ = 0;
  size_t visited_bytes_ = 0;
  size_t returned_bytes_ = 0;
};

}  // namespace kvd::etcd
