// The operations on collections: see docs/internals/collections.md. Each responds to its call.
// Requires: the call is of that operation, and the collection's name is valid.
#pragma once

#include "server/recipes/collection/collection.h"

namespace kvd::served {

void WriteRecord(Runner* runner, const CollectionPtr& collection, const CallPtr& call);
void FindRecords(Runner* runner, const CollectionPtr& collection, const CallPtr& call);
void GetCollection(Runner* runner, const CollectionPtr& collection, const CallPtr& call);
void ChangeIndex(Runner* runner, const CollectionPtr& collection, const CallPtr& call);
void VerifyCollection(Runner* runner, const CollectionPtr& collection, const CallPtr& call);
void ClearCollection(Runner* runner, const CollectionPtr& collection, const CallPtr& call);

}  // namespace kvd::served
