// How the output of a job becomes part of the stored data at one instant, whatever groups hold it:
// what the controller's leader and groups say to each other. Values.
//
//   kOpen      every group with keys of the output's range says which of them it serves
//   kStage     rows are put where nobody sees them
//   kPrepare   the range is locked: no writes, and who would read it waits
//   kCommit    once all are prepared: from now on the rows count, in all groups as of one timestamp
//   kResolve   they become versions like others, a few at a time; the last time ends the lock
//   kDiscard   instead of kCommit: nothing remains
//
// A bulk change takes the same steps, with an owner for each of its ranges. It stages blocks of
// sorted rows, and kCommit ends its lock at once (server/storage/layers). kResolve only tells its
// commit timestamp. From cluster version 15 a job's output is a bulk change too.
//
// Each step may come twice, or late. A group that the controller has retired meanwhile has nothing
// left to do: it will never answer.
//
// NOT_FOUND: what was staged here is gone, since other groups' keys have come or keys have gone
// elsewhere: open all anew, in the next round. RESOURCE_EXHAUSTED and UNAVAILABLE: try again.
// ABORTED (ConflictError): a newer job has begun an output there. FAILED_PRECONDITION: the job is
// over here, or the step does not fit what was done before. ALREADY_EXISTS: two partitions have a
// row for one key.
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proto/types/key_range.h"
#include "proto/types/row_block.h"
#include "proto/types/timestamp.h"

namespace kvd {

// A job, by the time of its submission too: after a lost majority of the controller its number may
// be given again. The later one is the newer one.
struct OutputOwner {
  Timestamp submitted;
  uint64_t job = 0;

  static constexpr uint64_t kBulkBit = uint64_t{1} << 63;
  static constexpr int kBulkRangeBits = 8;
  // The owner of one range of a bulk change.
  static OutputOwner OfBulk(Timestamp begun, uint64_t change_id, uint8_t range_index) {
    return {begun, kBulkBit | change_id << kBulkRangeBits | range_index};
  }
  bool bulk() const { return (job & kBulkBit) != 0; }

  auto operator<=>(const OutputOwner&) const = default;
};

enum class OutputStepKind : uint8_t {
  kOpen = 1,
  kStage = 2,
  kPrepare = 3,
  kCommit = 4,
  kResolve = 5,
  kDiscard = 6,
};

struct OutputStep {
  OutputStepKind kind = OutputStepKind::kOpen;
  OutputOwner owner;
  // Jobs that were submitted before are over: what is left of them here goes, unless it is
  // committed, and what comes late of them is refused. Jobs and bulk changes have separate limits:
  // this one applies to the owner's kind.
  Timestamp closed_below;

  // kOpen. Rows replace all that is in the range, or are merged into it. A higher round gives up
  // what was staged or prepared in lower ones: not once kCommit may have been sent.
  uint64_t round = 0;
  KeyRange range;  // kResolve: its end is how far to look, empty: as far as there is something
  bool merge = false;
  // kOpen of a bulk change: writes to the range wait from now on, and its shards do not leave.
  bool exclusive = false;
  // With `exclusive`, from cluster version 15: keys still expire until the range is prepared.
  bool allows_expiry = false;
  // kOpen of a bulk change that is a job's output: the job's submission, which marks the rows.
  Timestamp writer;

  Timestamp token;  // kStage, kPrepare: that kOpen has answered
  std::string
      rows;  // kStage: rows; kResolve: live keys, or empty. server/group/state/output_codec.h
  bool distinct = true;  // kStage: other partitions may have a row for a key: then it is refused
  // kStage of a bulk change, instead of `rows`: in key order, each within one of the ranges that
  // kOpen has answered. A block that does not start above all staged rows is ignored as a
  // duplicate. The step is refused as Busy until the rows up to `range.start` are staged.
  std::vector<CheckedBlock> blocks;

  // kCommit: the highest of all that kPrepare has answered. kOpen: the first token that any group
  // has answered to the job, 0: this is the first round.
  Timestamp at;
  uint32_t limit = 0;  // kResolve: rows at most; 0: as many as an entry should have

  bool operator==(const OutputStep&) const = default;
};

struct OutputAnswer {
  Timestamp token;               // kOpen, kStage, kPrepare
  std::vector<KeyRange> ranges;  // kOpen: that are served here, in order
  Timestamp prepared;  // kPrepare: not 0; kResolve: it is committed at, 0: not known here to be
  bool done = false;   // kCommit, kResolve, kDiscard: nothing is left to do here, or never was
  uint64_t rows = 0;   // kOpen, kStage, kPrepare of a bulk change: staged in this group and round

  bool operator==(const OutputAnswer&) const = default;
};

// "job 7" or "bulk change 7", for messages.
std::string NameOf(const OutputOwner& owner);
std::string_view ToString(OutputStepKind kind);

}  // namespace kvd
