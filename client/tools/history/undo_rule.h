// Decides what an undo does with one key. Pure.
#pragma once

#include <cstdint>

#include "client/tools/history/range_comparison.h"

namespace kvd::history {

enum class UndoAction {
  kNone,          // the key is as it was
  kPut,           // write the earlier value with its expiry time
  kPutWithLease,  // likewise, if its lease is still alive
  kDelete,        // the key did not exist
  kExpire,        // the earlier value has expired since: the key must not exist
  kKeepLock,      // a holder, waiter or claim of a recipe: neither revived nor removed
  kKeepCounter,   // a recipe's counter, which must not fall
  kKeepLater,     // written again after the interval that is undone
};

// `now` is the cluster's time, as a timestamp.
UndoAction UndoActionFor(const ChangedKey& changed, uint64_t now);

}  // namespace kvd::history
