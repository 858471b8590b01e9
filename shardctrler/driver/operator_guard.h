// What a change that an operator asks for would cost: replicas that the settings ask for, a
// majority, or data that is moved to where nobody serves it. The machine carries out whatever is in
// its log; the controller's leader asks here first, as only it knows which stores answer. Pure.
#pragma once

#include "absl/status/status.h"
#include "shardctrler/scheduler/scheduler.h"

namespace kvd::shardctrler {

// Each gives OK, or FAILED_PRECONDITION that says which groups would have how many replicas, and
// what to do instead. What the machine refuses anyway is OK here.

// The store stops serving: it drains, or is given up for good without having replicas. The refusal
// names the command that does it all the same.
absl::Status CheckWithdrawal(const State& state, const View& view, StoreId store, StoreState to);

// A store that answers is given up as lost. `heard_ms`: milliseconds since it was heard of.
absl::Status RefuseLossOfLiveStore(const State& state, const View& view, StoreId store,
                                   uint64_t heard_ms);

// A move, a change of replicas, or a restart of a group that an operator wants begun.
absl::Status CheckOperation(const State& state, const View& view, const Operation& operation);

}  // namespace kvd::shardctrler
