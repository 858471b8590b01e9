// Counts the data that a cluster deletes when it follows another one.
#pragma once

#include <string>

#include "client/kvctl/common/context.h"

namespace kvd::kvctl {

struct DiscardedData {
  uint64_t kept = 0;  // as in StandbyStatus.Plan
  uint64_t keys = 0;
  uint64_t writes = 0;  // after `kept`, unless that is 0

  // A noun phrase, such as "3 writes to 2 keys after ...".
  std::string Text() const;
  std::string Json() const;
};

// Reads the keys, or their changes after `kept`. A writable cluster may have more a moment later.
absl::StatusOr<DiscardedData> CountDiscarded(Context& context, uint64_t kept);

}  // namespace kvd::kvctl
