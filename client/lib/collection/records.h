// Writes and reads of records within one transaction.
#pragma once

#include "client/lib/collection/parsed_record.h"

namespace kvd::collection {

// This many records of the largest size fit one response.
inline constexpr size_t kRecordsPerRead = 50;

// Call it before writing the first definition. FAILED_PRECONDITION if the prefix of the entries has
// keys, which an index would adopt and a repair would delete.
absl::Status CheckNoEntries(Transaction& t, const Keys& keys);

// Replaces a record and its index entries; without `json`, deletes them. Returns whether the record
// existed.
absl::StatusOr<bool> WriteRecord(Transaction& t, const Keys& keys, std::string_view id,
                                 std::optional<std::string_view> json);

// For each entry, the record that it names. Nothing for a stale entry, which that record does not
// produce in any of `indexes`.
using EntryRecords = std::vector<std::optional<RecordPage::Record>>;
absl::StatusOr<EntryRecords> ResolveEntries(Transaction& t, const Keys& keys,
                                            const IndexMap& indexes,
                                            const Transaction::Rows& entries);

// The index to which an entry's key belongs; null if there is none.
const NamedIndex* IndexOfEntry(const Keys& keys, const IndexMap& indexes, const std::string& entry);

}  // namespace kvd::collection
