// The materialized views, and the other outputs of continuous jobs, that a command reads.
#pragma once

#include <vector>

#include "client/kvctl/common/context.h"
#include "kvd/v1/jobs.pb.h"
#include "proto/types/key_range.h"

namespace kvd::kvctl {

using View = v1::ListViewsResponse::View;

// The views that overlap the range, including dropped ones. None if the stores are too old to list
// them. If the controller does not respond within two seconds, prints a note and returns none.
std::vector<View> ListViews(Context& context, const KeyRange& range);

// Prints a line to standard error for each stale view.
void WarnOfStaleViews(const std::vector<View>& views);

}  // namespace kvd::kvctl
