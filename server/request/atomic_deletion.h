// Deletes all keys of a range at one instant, whichever groups have them: reads them, and deletes
// them by a batch whose condition is that nothing was written to the range since. Lives on the
// dispatcher's loop.
#pragma once

#include "server/request/dispatcher.h"

namespace kvd::service {

// Requires: the item is a DeleteRange. Calls back once. `loop` and `dispatcher` outlive it.
void DeleteAtomically(Loop* loop, Dispatcher* dispatcher, const RequestItem& item,
                      ItemCallback done);

}  // namespace kvd::service
