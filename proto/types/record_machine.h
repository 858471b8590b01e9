// A replicated state of named records that is kept beside a group's log: what the controller, and
// what else the cluster has to agree on, is made of. Each command's records are versions of the
// group at the command's timestamp, so that history, snapshots, hashes and repair are the group's.
// The machine keeps its own view of them in memory. Lives on the group's loop; deterministic.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "proto/foundation/base/ids.h"
#include "proto/types/key_range.h"
#include "proto/types/timestamp.h"

namespace kvd {

// Reads records as of a timestamp. A corrupt record is DATA_LOSS.
class RecordReader {
 public:
  // The arguments are valid during the call. Returns whether the scan continues.
  using Visitor = std::function<bool(const std::string& key, std::string_view value)>;

  virtual absl::StatusOr<std::optional<std::string>> GetRecord(std::string_view key,
                                                               Timestamp at) const = 0;
  // Visits the records in key order.
  virtual absl::Status ScanRecords(const KeyRange& range, Timestamp at,
                                   const Visitor& visit) const = 0;

 protected:
  ~RecordReader() = default;
};

// Takes the records that a command changes. Of what is said of one key the last counts.
class RecordSink {
 public:
  virtual ~RecordSink() = default;
  virtual void Put(std::string_view key, std::string_view value) = 0;
  virtual void Delete(std::string_view key) = 0;
};

class RecordMachine {
 public:
  virtual ~RecordMachine() = default;

  struct Position {
    Index index;          // of the command in the group's log
    Timestamp timestamp;  // of the command, above all before
  };

  // Becomes what the records say as of `at`. DATA_LOSS if they are damaged.
  virtual absl::Status Load(const RecordReader& reader, Timestamp at) = 0;
  // Carries a command out: its answer, or why it is refused, and then nothing was changed.
  virtual absl::StatusOr<std::string> Apply(std::string_view command, const Position& position,
                                            RecordSink* records) = 0;
};

}  // namespace kvd
