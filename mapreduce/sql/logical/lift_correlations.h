// Decorrelates a subquery whose references to the enclosing query are all in conditions, which can
// then be applied by the join with that query. Pure.
#pragma once

#include <optional>

#include "mapreduce/sql/logical/relation.h"

namespace kvd::sql {

struct Lifted {
  RelationPtr relation;  // reads no column of the enclosing query
  Expressions conditions;
};

// `outer`: the columns of the enclosing query. Nothing if a reference cannot be lifted.
std::optional<Lifted> LiftCorrelations(const RelationPtr& relation, const ColumnSet& outer,
                                       ColumnCatalog* catalog);

// The same for an aggregate without GROUP BY, which a left join must then apply: the result has no
// row where the subquery aggregates none. Rewrites `values`, the subquery's columns, for that case.
std::optional<Lifted> LiftAggregate(const RelationPtr& relation, const ColumnSet& outer,
                                    Expressions* values, ColumnCatalog* catalog);

}  // namespace kvd::sql
