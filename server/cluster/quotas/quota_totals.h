// The last complete total of each quota. It stands in for the usage while a group measures its keys
// again, after a shard move or a restart of all stores. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "kvd/internal/v1/quota.pb.h"
#include "proto/foundation/runtime/time.h"
#include "server/cluster/records/message_machine.h"

namespace kvd::node {

class QuotaTotalsMachine : public MessageMachine<internal::v1::QuotaTotals, 'q'> {
 public:
  // 0 if there is none.
  uint64_t TotalOf(const std::string& prefix) const;
};

// Decides on the controller's leader which totals are recorded.
class QuotaTotalsSampler {
 public:
  // For each new table. Returns the new record if it differs significantly.
  std::optional<internal::v1::QuotaTotals> Sample(const internal::v1::QuotaTable& table,
                                                  const QuotaTotalsMachine& recorded,
                                                  MonotonicTime now);

 private:
  // By prefix: the totals at the start of the period, if all reports since were complete.
  std::map<std::string, uint64_t> candidates_;
  MonotonicTime period_end_ = kLongAgo;
};

}  // namespace kvd::node
