// Finds the operations that some ordinary values make fail, such as a division or a cast from text.
// A plan must not evaluate these for rows that the query excludes. Overflows do not count. Pure.
#pragma once

#include "mapreduce/sql/logical/relation.h"

namespace kvd::sql {

bool CanFail(const Expression& expression);

// Whether an operator can fail whose rows depend on the columns `outer` of an enclosing query.
// Conditions count only with `in_conditions`, and if they read one of those columns.
bool CanFail(const Relation& subquery, const ColumnSet& outer, bool in_conditions);

}  // namespace kvd::sql
