// Rows of outputs that stay where they are, or go into the job's record.
#pragma once

#include <vector>

#include "mapreduce/coordinator/port.h"
#include "server/cluster/routing/group_caller.h"

namespace kvd::node {

// With `all` the rows of all winners, in their order, as a serialized v1::FetchResultResponse; if
// they are more than a record takes, Staged::to_files says so, or without `may_be_files` they are
// INVALID_ARGUMENT. Else only whether they are there.
void GatherRows(GroupCaller* caller, const std::vector<jobs::Port::Winner>& winners, bool all,
                bool may_be_files, jobs::Port::Done<jobs::Staged> done);

}  // namespace kvd::node
