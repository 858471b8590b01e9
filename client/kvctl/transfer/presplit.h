// Spreads an empty range over the groups before a large import or restore fills it.
#pragma once

#include <atomic>
#include <functional>
#include <string>
#include <vector>

#include "client/kvctl/common/context.h"
#include "proto/types/key_range.h"

namespace kvd::kvctl {

struct IncomingRows {
  KeyRange range;
  uint64_t bytes = 0;
  std::function<std::vector<std::string>(size_t parts)> split_keys;  // as BulkWriter::SplitKeys
};

// Does nothing if the rows are few, their range has keys, the cluster has one group, or the user is
// not an admin. Stops at the command's timeout or when `cancel` is set. A failure is only a warning
// on standard error, because the cluster splits large shards later.
void Presplit(Context& context, const IncomingRows& rows, const std::atomic<bool>& cancel);

}  // namespace kvd::kvctl
