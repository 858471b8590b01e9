// The collections whose indexes a bulk change may bypass. See docs/internals/collections.md. Pure.
#pragma once

#include <string>
#include <vector>

#include "server/cluster/bulk/bulk_record.h"

namespace kvd::node {

struct ChangedCollections {
  // The prefixes of possible collections. They need not exist.
  std::vector<std::string> all;
  // The ones whose definition and repair mark the change neither locks nor writes.
  std::vector<std::string> markable_before;
  // Those that return to one timestamp, with the mark that they had then. They are not in `all`.
  std::vector<std::string> reverted;
};

// Finds the collections with staged rows, and those in whose prefix a range begins or ends, unless
// the change replaces all their keys, returns them to one timestamp, or is a load. Requires: the
// commit was requested.
ChangedCollections CollectionsChangedBy(const BulkRecord& record);

}  // namespace kvd::node
