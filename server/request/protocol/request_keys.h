// The keys that a write names, and the limits of what a read asks for. Pure.
#pragma once

#include <string>

#include "absl/functional/function_ref.h"
#include "server/request/protocol/translate.h"

namespace kvd::service {

// Calls `f` with each key that a write names, those of its conditions too; of a range with its
// start. Requires: a write.
void ForEachKey(const RequestItem& item, absl::FunctionRef<void(const std::string&)> f);
// INVALID_ARGUMENT names the field, its limit and its value. OK for a write: ToCommand checks it.
absl::Status CheckRead(const RequestItem& item);

}  // namespace kvd::service
