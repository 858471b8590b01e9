// One question to several stores at the same time: one that hangs holds up nobody else's answer.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "client/kvctl/common/context.h"
#include "client/kvctl/text/cluster/cluster_text.h"
#include "proto/foundation/runtime/grpc/channel.h"

namespace kvd::kvctl {

// The addresses, with one that answers to the front: the first, unless it takes longer than others.
// As they are if none answers within `patience`.
std::vector<std::string> AnsweringFirst(std::vector<std::string> addresses,
                                        std::chrono::milliseconds patience,
                                        const Security& security);

// The status of each store, within the context's timeout and at most two seconds.
StoreAnswers AskStatus(const Context& context, const v1::MembersResponse& members);

}  // namespace kvd::kvctl
