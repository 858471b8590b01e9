// Which parts of a standing job's input are unchanged. A group names only what it is sure of, so
// keys that are locked or between two groups count as changed.
#pragma once

#include <functional>
#include <vector>

#include "kvd/internal/v1/store.pb.h"
#include "server/group/data_group.h"

namespace kvd::node {

// Call it on the group's loop, and the result on any thread. If the group's ChangeLog does not
// reach back to `request.since()`, that scans the write buffers and the files with newer versions,
// for tenths of a second at most. Its answer holds if the group's state_version() is still the
// same.
std::function<absl::StatusOr<internal::v1::JobCutResponse>()> FindUnchanged(
    const shard::DataGroup& group, const internal::v1::JobCutRequest& request);

// Numbers of the slices, which are in order, that have a key outside of all `parts`.
std::vector<uint32_t> Uncovered(const std::vector<KeyRange>& slices, std::vector<KeyRange> parts);

}  // namespace kvd::node
