// Operators that the binder and the decorrelation build from others. Pure.
#pragma once

#include <vector>

#include "mapreduce/sql/logical/relation.h"

namespace kvd::sql {

// Adds a key to a grouping. Returns its value, in terms of the grouping's columns.
ExpressionPtr AddGroupKey(const ExpressionPtr& key, Grouping* grouping, ColumnCatalog* catalog);

// The columns of a grouping that are 0, rather than NULL, for no rows.
std::vector<uint32_t> CountsOf(const Grouping& grouping);

// Applies `ordering` to each partition of its input separately. The result has no order.
RelationPtr LimitPartitions(const Ordering& ordering, Expressions partition,
                            ColumnCatalog* catalog);

// Repeats each row for the integers from 1 to `count`, which become `column`.
RelationPtr RepeatRows(RelationPtr input, ExpressionPtr count, uint32_t column);

}  // namespace kvd::sql
