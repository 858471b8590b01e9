// Narrows the range of a scan by conditions on the key. Pure.
#pragma once

#include "mapreduce/sql/logical/relation.h"
#include "proto/types/key_range.h"

namespace kvd::sql {

// A range, possibly empty, that has all rows of the table which meet the conditions.
KeyRange RangeToScan(const TableScan& scan, const Expressions& conditions);
// The same, for conditions on a column that holds the key without the table's prefix.
KeyRange RangeOfSuffixes(const TableScan& scan, uint32_t column, const Expressions& conditions);

}  // namespace kvd::sql
