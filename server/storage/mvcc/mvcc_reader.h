// Reads a group's versions at a timestamp, and what is to become versions of outputs that count
// already. Checks every value's checksum: damage is DATA_LOSS, never a wrong answer. A reader is
// cheap to make and lives as long as its view.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "proto/types/record_machine.h"
#include "server/storage/engine/engine.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/mvcc/staged_overlay_before_v15.h"
#include "server/storage/mvcc/version.h"

namespace kvd::storage {

// A version with the bytes it consists of.
struct StoredVersion {
  Timestamp timestamp;
  std::string bytes;
  Version version;  // views into bytes

  StoredVersion(Timestamp timestamp, std::string bytes_in);
  StoredVersion(const StoredVersion& other) : StoredVersion(other.timestamp, other.bytes) {}
  // Views into a short string do not survive its move.
  StoredVersion(StoredVersion&& other) noexcept
      : StoredVersion(other.timestamp, std::move(other.bytes)) {}
  StoredVersion& operator=(const StoredVersion&) = delete;
};

struct ScanOptions {
  KeyRange range;
  Timestamp at;
  bool reverse = false;
  bool fill_cache = true;
  bool bulk = false;  // see IterateOptions
  // Ends the scan after this many versions were looked at, live or not, but not within its first
  // key; 0: no bound. How many there are differs between replicas: never for what must be the same
  // on all.
  uint64_t examined_max = 0;
  // Ends the scan after this many dead keys that every replica still holds, going by `safe_point`:
  // what lies dead below it may be gone already. 0: no bound. Forward only.
  uint64_t dead_max = 0;
  Timestamp safe_point;
  // Towards `examined_max`, a version counts once more for every so many of its bytes; 0: once.
  uint64_t examined_unit_bytes = 0;
  // Reads only the versions that were saved at `at` (saved_version.h). Forward only.
  bool saved = false;
};

// Whether a stored version, or a staged row, is well-formed and its value matches its checksum;
// else DATA_LOSS.
absl::Status CheckVersion(std::string_view engine_key, std::string_view value);

class MvccReader final : public RecordReader {
 public:
  // Without an overlay it sees versions alone.
  MvccReader(const View* view, GroupId group, StagedOverlay overlay = {})
      : view_(view), group_(group), overlay_(std::move(overlay)) {}

  // The key's live value at `at`, unless it is missing, deleted or expired then.
  absl::StatusOr<std::optional<StoredVersion>> Get(std::string_view user_key, Timestamp at) const;

  // The version that decides what Get gives: the newest at or below `at` that is no outcome, dead
  // or alive. The value's checksum is checked if it is live at `at`.
  absl::StatusOr<std::optional<StoredVersion>> Newest(std::string_view user_key,
                                                      Timestamp at) const;

  // The version that `writer` left on the key after `after`. One at `after` + 1 is found at once.
  absl::StatusOr<std::optional<StoredVersion>> FindWriter(std::string_view user_key,
                                                          Timestamp after,
                                                          const WriterId& writer) const;
  // One page of the same search, from `upto` downwards over about `bytes_max` bytes of versions.
  struct WriterPage {
    Timestamp found;   // of the writer's version; 0: it is not in this page
    Timestamp resume;  // `upto` of the next page; 0: the search is complete
  };
  absl::StatusOr<WriterPage> SearchWriter(std::string_view user_key, Timestamp after,
                                          Timestamp upto, const WriterId& writer,
                                          uint64_t bytes_max) const;
  // The version of exactly this timestamp, of any kind.
  absl::StatusOr<std::optional<StoredVersion>> At(std::string_view user_key,
                                                  Timestamp timestamp) const;

  // Calls `row(user_key, timestamp, version)` for each live key in order, until it returns false.
  // Expired keys count as missing. The arguments are valid during the call. Gives the key to go on
  // at if a bound ended it (reverse: the last key looked at, that is still to be told), else
  // nothing.
  using Row = std::function<bool(const std::string&, Timestamp, const Version&)>;
  absl::StatusOr<std::optional<std::string>> Scan(const ScanOptions& options, const Row& row) const;

  // The same of the rows of one output, as of `output.at`, whether or not it counts: with
  // `versions` also of keys that live among the versions at `options.at` and have no row.
  absl::StatusOr<std::optional<std::string>> ScanOutput(const StagedOutput& output, bool versions,
                                                        const ScanOptions& options,
                                                        const Row& row) const;

  // Every version of any kind with after < timestamp <= upto, by key, newest first; the single
  // source of catch-up, watch, backup and incremental jobs. Until `row` returns false.
  absl::Status DeltaScan(const KeyRange& range, Timestamp after, Timestamp upto,
                         const Row& row) const;
  // The same of one key, oldest first; looks at no others.
  absl::Status KeyHistory(const std::string& user_key, Timestamp after, Timestamp upto,
                          const Row& row) const;

  absl::StatusOr<std::optional<std::string>> GetRecord(std::string_view key,
                                                       Timestamp at) const override;
  absl::Status ScanRecords(const KeyRange& range, Timestamp at,
                           const Visitor& visit) const override;

 private:
  using Scanned = absl::StatusOr<std::optional<std::string>>;

  // Newest, of versions alone.
  absl::StatusOr<std::optional<StoredVersion>> NewestVersion(std::string_view user_key,
                                                             Timestamp at) const;
  // The output's row for the key.
  absl::StatusOr<std::optional<StoredVersion>> StagedRow(std::string_view user_key,
                                                         const StagedOutput& output) const;
  // `examined`: versions that were looked at so far, of what `options` allow.
  Scanned ScanPieces(const ScanOptions& options, const Row& row) const;
  Scanned ScanOutput(const StagedOutput& output, bool versions, const ScanOptions& options,
                     const Row& row, uint64_t* examined) const;
  Scanned ScanVersions(const ScanOptions& options, const Row& row, uint64_t* examined) const;
  Scanned ScanForward(const ScanOptions& options, const Row& row, uint64_t* examined) const;
  Scanned ScanReverse(const ScanOptions& options, const Row& row, uint64_t* examined) const;

  const View* view_;
  GroupId group_;
  StagedOverlay overlay_;
};

}  // namespace kvd::storage
