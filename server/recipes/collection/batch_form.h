// Turns a write of one key into a batch, so that operations can be added to it. Pure.
#pragma once

#include "proto/items/items.h"

namespace kvd::served {

// The batch has the same effect and the same primary key. Requires: the request is a put, an
// append, an increment, a delete or a batch.
RequestItem ToBatchForm(const RequestItem& write);

// The response to `write`, given the response to its batch form with further operations at the ends
// of the branches.
ResponseItem FromBatchForm(const RequestItem& write, ResponseItem response);

}  // namespace kvd::served
