// The writes that a full quota still admits, because space cannot be freed without them. They are
// recognised by the form of their keys (proto/types/recipe_keys.h). Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "server/group/state/command.h"

namespace kvd::shard {

// Whether the operation belongs to the claim of a work item. No limit applies to it.
bool IsPartOfClaim(const Operation& op);

// The prefixes NAME/ of the first queues in which the operations complete, move or cancel an item.
std::vector<std::string> DrainedQueues(const std::vector<Operation>& operations);

// Whether the operation may exceed the quota of `prefix`, up to twice its limits. `drained` is the
// result of DrainedQueues for the whole write, including its parts in other groups.
bool MayExceedQuota(const Operation& op, const std::vector<std::string>& drained,
                    std::string_view prefix);

}  // namespace kvd::shard
