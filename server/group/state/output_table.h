// Outputs of jobs on their way into a group's data, and the steps that bring them on: see
// proto/types/output_step.h. What is only staged goes when other keys of its range come, or go;
// once it is prepared its ranges are locked, and no shard leaves with a part of them.
//
// Pure; the same steps give the same table on every replica.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "proto/types/output_step.h"
#include "server/group/state/shard_table.h"
#include "server/storage/mvcc/staged_overlay_before_v15.h"

namespace kvd::shard {

using kvd::OutputAnswer;
using kvd::OutputOwner;
using kvd::OutputStep;
using kvd::OutputStepKind;

inline constexpr size_t kOutputsMax = 256;  // at once

enum class OutputPhase : uint8_t { kStaging = 1, kPrepared = 2, kCommitted = 3 };

struct OutputRecord {
  OutputOwner owner;
  OutputPhase phase = OutputPhase::kStaging;
  uint64_t round = 0;
  KeyRange range;
  bool merge = false;
  Timestamp token;               // when it was opened
  std::vector<KeyRange> ranges;  // of `range`: served here since then, in order, not adjacent
  Timestamp prepared;            // 0: not yet
  Timestamp at;                  // that its rows count from; 0: not committed
  std::string resolved;          // committed: of keys below, versions alone count
  Timestamp since;               // when the job's first round was opened

  // Of a bulk change.
  bool exclusive = false;
  bool allows_expiry = false;
  Timestamp writer;
  uint64_t rows = 0;     // staged so far
  std::string last_key;  // of those rows
  // Set by the first staged row with an expiry: see storage::Layer.
  std::optional<int64_t> expiry_offset_ms;

  bool operator==(const OutputRecord&) const = default;
};

// What a step changes beside the table, and what it answers.
struct OutputEffect {
  absl::Status status;  // not OK: refused; what is below happened nevertheless
  OutputAnswer answer;
  std::vector<OutputOwner> changed;  // records, also those that are gone by now
  std::vector<OutputOwner> told;     // jobs that are over, also those that are forgotten by now
  bool closed = false;               // closed_below has risen
  std::vector<KeyRange> erased;      // of the staged space
  bool unlocked = false;             // who waits may look again
  bool takes_rows = false;
  bool resolves = false;
  // Of bulk changes.
  std::vector<const CheckedBlock*> blocks;  // of the step, to be staged
  std::vector<Timestamp> dropped;           // tokens whose blocks are discarded
  std::optional<OutputRecord> published;    // it is committed, and becomes layers
};

class OutputTable {
 public:
  using Records = std::map<OutputOwner, OutputRecord>;

  const Records& records() const { return records_; }
  const OutputRecord* Find(const OutputOwner& owner) const;

  // Whether there is anything that writes or reads must heed.
  bool locks() const { return locks_ != 0; }
  // An output that is prepared and not yet resolved, or exclusive, and has keys of the range; null:
  // none.
  const OutputRecord* LockOn(const KeyRange& range) const;
  const OutputRecord* LockOn(std::string_view key) const;
  // Whether a lock keeps due keys from being deleted.
  bool BlocksExpiry(const KeyRange& range) const;
  bool BlocksExpiry(std::string_view key) const;
  // An output that is being staged there and that shards which leave now would spoil; null: none,
  // or they have waited for it long enough.
  const OutputRecord* StagedOn(const KeyRange& range, Timestamp now) const;
  // Whether a bulk change has staged rows with an expiry in the range.
  bool HasExpiringRows(const KeyRange& range) const;
  // Whether it can't be told yet what a read at `at` is to see there.
  bool MustWait(const KeyRange& range, Timestamp at) const;
  bool MustWait(std::string_view key, Timestamp at) const;
  // Later versions may yet come into the range; kTimestampMax: none but new ones.
  Timestamp SettledUpto(const KeyRange& range) const;
  // The history above must be kept: of it depends what is replaced. kTimestampMax: nothing does.
  Timestamp pin() const;
  // For reads.
  const storage::StagedOverlay& overlay() const { return overlay_; }
  // One that nobody will bring to its end any more; null: there is none.
  const OutputRecord* Orphan() const;

  // Applies a step at the time `now`. A step with expiring rows needs the expiry clock's time.
  OutputEffect Apply(const OutputStep& step, Timestamp now, const ShardTable& shards,
                     uint64_t expiring_ms = 0);
  // Rows of a committed output have become versions, up to `next`; empty: all.
  void Resolve(const OutputOwner& owner, const std::string& next, OutputEffect* effect);
  // Keys of the range are served here from now on, or no more.
  OutputEffect Moved(const KeyRange& range);

  // When the rows of those that were published began to count; 0: they were discarded.
  const std::map<OutputOwner, Timestamp>& over() const { return over_; }
  // Of jobs, or of bulk changes.
  Timestamp closed_below(bool bulk = false) const { return closed_below_[bulk ? 1 : 0]; }

  // As records say. False if they contradict each other.
  bool Restore(const OutputRecord& record);
  void RestoreOver(const OutputOwner& owner, Timestamp at) { over_[owner] = at; }
  void RestoreClosedBelow(Timestamp submitted, bool bulk = false) {
    closed_below_[bulk ? 1 : 0] = submitted;
  }

  // Fails the process if what belongs together does not.
  void CheckState() const;

 private:
  static absl::Status Gone(const OutputStep& step);
  bool IsOver(const OutputOwner& owner) const;
  bool IsClosed(const OutputOwner& owner) const {
    return owner.submitted < closed_below(owner.bulk());
  }
  void Close(Timestamp below, bool bulk, OutputEffect* effect);
  void Remove(OutputOwner owner, OutputEffect* effect);
  void End(const OutputOwner& owner, Timestamp at, OutputEffect* effect);
  void Note();
  absl::Status CheckFree(const OutputStep& step) const;
  absl::Status CheckReopen(const OutputRecord& record, const OutputStep& step) const;
  Timestamp DecidedAt(const OutputOwner& owner) const;

  absl::Status Open(const OutputStep& step, Timestamp now, const ShardTable& shards,
                    OutputEffect* effect);
  absl::Status Stage(const OutputStep& step, OutputEffect* effect) const;
  absl::Status StageBlocks(const OutputStep& step, Timestamp now, uint64_t expiring_ms,
                           OutputEffect* effect);
  absl::Status Prepare(const OutputStep& step, Timestamp now, OutputEffect* effect);
  absl::Status Commit(const OutputStep& step, Timestamp now, OutputEffect* effect);
  absl::Status Resolve(const OutputStep& step, OutputEffect* effect) const;
  absl::Status Discard(const OutputStep& step, OutputEffect* effect);

  Records records_;  // their ranges do not overlap
  std::map<OutputOwner, Timestamp> over_;
  std::array<Timestamp, 2> closed_below_;
  // Of the records.
  size_t locks_ = 0;
  storage::StagedOverlay overlay_;
};

}  // namespace kvd::shard
