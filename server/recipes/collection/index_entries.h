// Keeps the index entries of a record right, within a transaction that validates the definition and
// the record.
#pragma once

#include <string>

#include "proto/collection/record.h"
#include "server/recipes/base/transaction.h"

namespace kvd::served {

// Replaces the entries of `before` by those of `after`. Either may be null. ALREADY_EXISTS for a
// violation of a unique index, and INVALID_ARGUMENT if `after` cannot be indexed.
absl::Status UpdateEntries(Transaction& t, const collections::Keys& keys,
                           const collections::Indexes& indexes, const collections::Record* before,
                           const collections::Record* after);
// The same for the deletion of several records.
absl::Status DeleteEntries(Transaction& t, const collections::Keys& keys,
                           const collections::Indexes& indexes,
                           const std::vector<collections::Record>& records);

// Whether the stored record with this ID produces the entry. `record` may be null.
bool ProducesEntry(const collections::Keys& keys, const collections::NamedIndex& index,
                   const std::string& id, Transaction::Value record, const std::string& entry);

// The ID of the record that an entry names; empty if that record does not produce the entry.
absl::StatusOr<std::string> ReadEntryOwner(Transaction& t, const collections::Keys& keys,
                                           const collections::NamedIndex& index,
                                           const std::string& entry, const std::string& value);

// Call it before writing the first definition. FAILED_PRECONDITION if the prefix of the entries has
// keys, which an index would adopt and a repair would delete.
absl::Status CheckNoEntries(Transaction& t, const collections::Keys& keys);

}  // namespace kvd::served
