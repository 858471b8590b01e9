// One question to several stores at the same time: one that hangs holds up nobody else's answer.
#pragma once

#include "client/kvctl/common/context.h"
#include "client/kvctl/text/cluster/cluster_text.h"

namespace kvd::kvctl {

// The status of each store, within the context's timeout and at most two seconds.
StoreAnswers AskStatus(const Context& context, const v1::MembersResponse& members);

}  // namespace kvd::kvctl
