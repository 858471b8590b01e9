// A group's part of a job's input in pieces of about the same size. Reads hardly any rows.
#pragma once

#include <vector>

#include "kvd/internal/v1/store.pb.h"
#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/coordinator/state/types.h"
#include "server/group/data_group.h"

namespace kvd::node {

// What a group serves of a range, as far as it was looked at; neighbours are one to a job.
struct ServedPart {
  std::vector<KeyRange> stretches;
  std::string next_key;  // where to go on; empty: that is all
  Timestamp clock;       // of the group
};
// On the group's loop.
ServedPart FindServed(const shard::DataGroup& group, const KeyRange& range);

// Its slices, and where to go on. It takes tenths of a millisecond for each, in which a loop would
// answer nobody: on any thread, as long as the engine is there.
absl::StatusOr<internal::v1::JobCutResponse> CutServed(const storage::Engine& engine, GroupId group,
                                                       const ServedPart& part,
                                                       uint64_t slice_bytes);

// Its live keys that no job has written. Reads all rows, as many as take tenths of a second.
absl::StatusOr<internal::v1::JobCutResponse> FindClientKeys(const storage::Engine& engine,
                                                            GroupId group, const ServedPart& part);

struct InputPart {
  KeyRange range;
  uint64_t bytes = 0;
  GroupId group = {};  // that serves it
};

// The inputs, in order, as slices of about `slice_bytes`. With 0, there are about `slices` of them,
// unless these would be very small or very large, and they also end where the group changes.
// `parts`: what groups said, in any order; shards may have moved between two answers, so that
// keys are in two parts, or in none.
std::vector<jobs::Slice> JoinParts(const std::vector<KeyRange>& inputs,
                                   std::vector<InputPart> parts, uint64_t slice_bytes,
                                   uint64_t slices);

// No slices are smaller, or larger, if the job does not say what it wants.
inline constexpr uint64_t kFineSliceBytes = 4 << 20;
inline constexpr uint64_t kCoarseSliceBytes = 64 << 20;

}  // namespace kvd::node
