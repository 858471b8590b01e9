// Decides from the stores' status whether one of them can be stopped. Pure.
#pragma once

#include <string>
#include <vector>

#include "client/kvctl/text/cluster/cluster_text.h"

namespace kvd::kvctl {

// One sentence for each group that would lack a majority of caught-up voters without `store`.
std::vector<std::string> ObstaclesToStop(uint64_t store, const StoreAnswers& answers,
                                         bool ignores_sole_voters = false);

}  // namespace kvd::kvctl
