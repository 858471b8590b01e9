// Bounds the history that a delete or a transaction reads in its key ranges.
//
// A range can hold any amount of deleted data, and a group serves no read while it applies an
// entry. So the leader first reads the ranges in pages, and adds a listing to the command: the live
// keys of each page that is mostly dead. Replicas read these keys, and the keys changed since,
// instead of the page. A listing never changes a result, so older programs can ignore it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kvd/internal/v1/etcd.pb.h"
#include "server/group/etcd/keyspace_reader.h"

namespace kvd::etcd {

struct RangePage {
  std::optional<std::string> resume;  // where the next page begins; none: the range has ended
  bool mostly_dead = false;           // a full page, of which live keys are less than a quarter
};

// Visits the live keys in about the first 4 MiB of the range's versions.
absl::StatusOr<RangePage> ScanRangePage(const KeyspaceReader& reader, const KeyRange& range,
                                        Timestamp at, RowVisitor visit);

// Makes the listings of one command, a page at a time.
class RangeLister {
 public:
  // Listings beyond `bytes_max` are omitted.
  RangeLister(const internal::v1::EtcdCommand& command, size_t bytes_max);

  bool done() const { return next_ == listed_.listings_size(); }
  // Reads one page. The reader's now() must be a timestamp at or below which no version can still
  // arrive. Changes nothing if the current Attempt misses. Requires: !done().
  absl::Status ReadPage(const KeyspaceReader& reader);
  // A serialized EtcdCommand with the listings alone, to append to the command; empty if none.
  std::string Serialize() const;

 private:
  void AddRanges(const etcdserverpb::RequestOp& operation);
  void AddRange(const std::string& key, const std::string& range_end, int64_t revision);
  void NextRange();

  std::string prefix_;
  internal::v1::EtcdCommand listed_;
  size_t bytes_left_;
  int next_ = 0;          // the listing being read
  std::string resume_;    // in its range; empty: at the start
  size_t live_keys_ = 0;  // found in its range so far
  size_t live_bytes_ = 0;
};

// Calls the visitor for each key of the range that has a live version above the timestamp, and
// perhaps for others.
using ChangeSource = absl::FunctionRef<absl::Status(const KeyRange&, Timestamp,
                                                    absl::FunctionRef<bool(const std::string&)>)>;

// Visits the same rows as KeyspaceReader::Scan, using the command's listing of the range, if any.
absl::Status ScanListed(const internal::v1::EtcdCommand& command, const KeyspaceReader& reader,
                        ChangeSource changes, const RangeAt& wanted, RowVisitor visit);

}  // namespace kvd::etcd
