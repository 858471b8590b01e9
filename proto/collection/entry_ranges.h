// Finds the entries of an index whose records may have certain values. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "proto/collection/definition.h"

namespace kvd::collections {

inline constexpr size_t kEntryRangesMax = 256;

// A set of packed values (see entry_tuple.h), as ranges that have an end.
using ValueRanges = std::vector<KeyRange>;
// The values that some fields may have. The ranges of a field are sorted and disjoint.
using FieldValues = std::map<std::string, ValueRanges>;

// The range that has only this value.
inline KeyRange RangeOfValue(const std::string& packed) { return {packed, packed + '\xff'}; }

// Restricts a field to `allowed`, whose ranges may be empty, overlap and have any order.
void Restrict(const std::string& field, ValueRanges allowed, FieldValues* values);

// Up to kEntryRangesMax disjoint ranges with the entries of all records that have such values, and
// possibly of others. Nothing if the index's first field is unrestricted or needs more ranges.
std::optional<std::vector<KeyRange>> EntryRanges(const Keys& keys, const NamedIndex& index,
                                                 const FieldValues& values);

}  // namespace kvd::collections
