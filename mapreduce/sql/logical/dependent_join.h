// Decorrelates any subquery. Its *domain* is the set of distinct values of the enclosing query that
// it reads. The subquery is evaluated for the whole domain at once, and joined back by those values
// (Neumann and Kemper, "Unnesting Arbitrary Queries"). The domain reads the enclosing query's rows
// a second time. Pure.
#pragma once

#include <vector>

#include "absl/status/statusor.h"
#include "mapreduce/sql/logical/relation.h"

namespace kvd::sql {

// The free columns of a subquery that belong to the enclosing query, and their values there.
struct OuterValues {
  std::vector<uint32_t> columns;
  Expressions values;
  // If set, the subquery is evaluated only for the enclosing query's rows for which it is true.
  ExpressionPtr guard = nullptr;
};

// Returns an equivalent join whose right side does not read `outer`. `filters` are conditions that
// will be applied to the join's result; they make the domain smaller. INVALID_ARGUMENT names an
// unsupported subquery.
absl::StatusOr<Joined> JoinThroughDomain(Joined join, const OuterValues& outer,
                                         const Expressions& filters, ColumnCatalog* catalog);

}  // namespace kvd::sql
