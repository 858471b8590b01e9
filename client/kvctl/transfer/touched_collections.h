// Warns of the collections that need a repair after a command has changed their keys.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "client/kvctl/common/context.h"
#include "proto/types/key_range.h"

namespace kvd::kvctl {

class TouchedCollections {
 public:
  TouchedCollections() = default;
  // Starts with the collections in whose prefix the changed range begins or ends.
  explicit TouchedCollections(const KeyRange& range);

  void AddKey(std::string_view key);
  // Prints one line on standard error for each marked collection that the user may read. Call it
  // after the change. It reports no error, because the command has succeeded.
  void WarnIfMarked(Context& context) const;
  // The same for each collection that loses its indexes if the range is deleted. Call it before.
  void WarnOfDeletedIndexes(Context& context, const KeyRange& range) const;

 private:
  std::set<std::string, std::less<>> prefixes_;  // the collections need not exist
};

}  // namespace kvd::kvctl
