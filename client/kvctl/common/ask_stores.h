// One question to several stores at the same time: one that hangs holds up nobody else's answer.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "client/kvctl/text/cluster/cluster_text.h"
#include "proto/foundation/runtime/grpc/channel.h"

namespace kvd::kvctl {

// The addresses, with one that answers to the front: the first, unless it takes longer than others.
// As they are if none answers within `patience`.
std::vector<std::string> AnsweringFirst(std::vector<std::string> addresses,
                                        std::chrono::milliseconds patience,
                                        const Security& security);

// What each store says of itself within `patience`, and three seconds at most.
StoreAnswers AskStatus(const v1::MembersResponse& members, std::chrono::milliseconds patience,
                       const Security& security);

}  // namespace kvd::kvctl
