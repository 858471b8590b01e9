// Distinguishes the transaction of a collection's client from one that has read the definition but
// writes records as plain keys.
#pragma once

#include "proto/collection/keys.h"
#include "server/recipes/base/transaction.h"

namespace kvd::served {

// Whether the batch changes the entries of each record that it writes. This reads about
// kResponseBytesTarget of old records, and trusts the batch for the others.
// Requires: the batch has a condition on the definition.
absl::StatusOr<bool> MaintainsEntries(Transaction& t, const collections::Keys& keys,
                                      const v1::BatchRequest& batch);

}  // namespace kvd::served
