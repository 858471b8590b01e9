// The stored definition of a collection's indexes.
#pragma once

#include "client/lib/collection/collection_keys.h"
#include "kvd/collection.h"

namespace kvd::collection {

inline constexpr size_t kIndexesMax = 32;

struct Definition {
  bool stored = false;
  IndexMap indexes;
};

// INVALID_ARGUMENT for a malformed name or list of fields.
absl::Status CheckIndex(std::string_view name, const IndexOptions& options);
const char* StateName(IndexInfo::State state);

// The transaction then conflicts with every change of the definition. FAILED_PRECONDITION if the
// definition is malformed or has another format.
absl::StatusOr<Definition> ReadDefinition(Transaction& t, const Keys& keys);
// The same, but NOT_FOUND if there is no definition.
absl::StatusOr<IndexMap> ReadStoredIndexes(Transaction& t, const Keys& keys);
void WriteDefinition(Transaction& t, const Keys& keys, const IndexMap& indexes);

}  // namespace kvd::collection
