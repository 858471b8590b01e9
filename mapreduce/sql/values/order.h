// The order of values, and byte strings that sort in that order. Pure.
//
// Text is ordered by its bytes. NaN is above all numbers. 1.0 equals 1.00, 0 equals -0, and an
// interval of 1 month equals one of 30 days. JSON values have an equality, but no meaningful order.
#pragma once

#include <string>
#include <string_view>

#include "mapreduce/sql/values/arena.h"

namespace kvd::sql {

// Negative, zero or positive. Requires: neither is NULL.
int Compare(Type type, const Value& a, const Value& b);

struct SortOrder {
  bool descending = false;
  bool nulls_first = false;
};

// Equal values have equal keys, and no key is a prefix of another key. `value` may be NULL.
void AppendKey(Type type, const Value& value, SortOrder order, std::string* out);

// Whether equal values of the type are identical, so that TakeKey can restore them.
inline bool IsKeyExact(Type type) {
  return type != Type::kNumeric && type != Type::kDouble && type != Type::kInterval &&
         type != Type::kJson;
}
// Removes a key of the default SortOrder from the front of `in`. The result is meaningful only if
// IsKeyExact(type) or for a double, of which -0 becomes 0. Its bytes are in `arena`. Never reads
// beyond `in`.
Value TakeKey(Type type, std::string_view* in, Arena& arena);

}  // namespace kvd::sql
