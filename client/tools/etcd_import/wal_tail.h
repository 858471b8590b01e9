// Decides whether the entries at the end of an etcd member's WAL hold writes that its database
// lacks. Their presence does not prove it: etcd 3.4 stores its applied index only with a change of
// keys, so a cleanly stopped member has later entries too, such as transactions whose comparisons
// failed. Each is therefore evaluated against the database. Pure.
//
// A write that etcd refused for a permission or an alarm counts as missing.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/tools/etcd_import/wal_reader.h"
#include "etcd/kv.pb.h"

namespace kvd::etcd_import {

class WalTail {
 public:
  // DATA_LOSS: an entry is malformed.
  static absl::StatusOr<WalTail> Parse(const WalEntries& entries);

  // Whether no entry is a request that can change keys or leases.
  bool empty() const { return requests_.empty(); }
  // Takes each current key of the database.
  void AddKey(mvccpb::KeyValue pair);
  // The index of the first entry whose effect the database lacks. `leases`: the database's, by id.
  std::optional<uint64_t> FirstMissing(const std::map<int64_t, int64_t>& leases) const;

 private:
  struct Request {
    uint64_t index = 0;
    etcdserverpb::RequestOp operation;
    int64_t granted = 0;  // ids of leases; 0: none
    int64_t revoked = 0;
  };
  using Keys = std::map<std::string, mvccpb::KeyValue>;

  void NoteComparedValues(const etcdserverpb::TxnRequest& txn);
  std::pair<Keys::const_iterator, Keys::const_iterator> Find(const std::string& key,
                                                             const std::string& range_end) const;
  bool Holds(const etcdserverpb::Compare& compare) const;
  // Appends the puts, deletes and ranges that `operation` executes.
  void Choose(const etcdserverpb::RequestOp& operation,
              std::vector<const etcdserverpb::RequestOp*>* chosen) const;
  bool ChangesKeys(const etcdserverpb::RequestOp& operation, const std::set<int64_t>& leases) const;

  std::vector<Request> requests_;
  // Only the values that a transaction compares are kept: of single keys, or all.
  std::set<std::string> compared_keys_;
  bool compares_range_ = false;
  Keys keys_;
  std::set<int64_t> leases_with_keys_;
};

}  // namespace kvd::etcd_import
