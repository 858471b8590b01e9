// The order in which PostgreSQL delivers the rows of a relation without ORDER BY at its top. SQL
// does not define it, but queries rely on it: string_agg over a sorted subquery keeps its order.
// Pure.
#pragma once

#include <vector>

#include "mapreduce/sql/logical/relation.h"

namespace kvd::sql {

// The order of a sorted subquery, of VALUES and of the results of set-returning functions, in terms
// of the relation's columns. Empty if there is none.
std::vector<SortKey> ImpliedOrder(const Relation& relation, const ColumnCatalog& catalog);

}  // namespace kvd::sql
