// Derives the values that the fields of a collection's records may have from conditions. Pure.
#pragma once

#include "mapreduce/sql/logical/relation.h"
#include "proto/collection/entry_ranges.h"

namespace kvd::sql {

// The values include those of every record that meets the conditions. They also include the JSON
// types that a condition converts, or fails to convert: as a number, "31" equals 31.
// Requires: `scan` reads the records of a collection.
collections::FieldValues ValuesOfFields(const TableScan& scan, const Expressions& conditions);

}  // namespace kvd::sql
