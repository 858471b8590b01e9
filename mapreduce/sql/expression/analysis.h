// Inspects and rewrites expressions. Pure.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "mapreduce/sql/expression/expression.h"

namespace kvd::sql {

using ColumnSet = std::set<uint32_t>;

// Structural equality: 1.0 and 1.00 differ.
bool AreSame(const Expression& a, const Expression& b);
// The index of the first item that is the same as `wanted`, or else the size of the list.
size_t IndexOfSame(const Expressions& list, const Expression& wanted);

void AddColumns(const Expression& expression, ColumnSet* columns);
void AddColumns(const Expressions& expressions, ColumnSet* columns);
// Also true if it reads no column.
bool ReadsOnly(const Expression& expression, const ColumnSet& columns);
bool ReadsAny(const Expression& expression, const ColumnSet& columns);

// Replaces the outermost subexpressions for which `replacement` returns an expression.
ExpressionPtr Replace(const ExpressionPtr& expression,
                      const std::function<ExpressionPtr(const ExpressionPtr&)>& replacement);

// Replaces each of `from` by the expression at its index in `to`.
ExpressionPtr Substitute(const ExpressionPtr& expression, const Expressions& from,
                         const Expressions& to);

// Conditions that are all true exactly if `condition` is. A condition that is common to all
// branches of an OR becomes one of them, so that it can serve as a join key.
Expressions Conjuncts(const ExpressionPtr& condition);
// TRUE if there are none.
ExpressionPtr AllOf(Expressions conditions);

ExpressionPtr MakeIsNull(ExpressionPtr operand);
ExpressionPtr MakeNot(ExpressionPtr condition);
ExpressionPtr MakeBigint(int64_t number);
ExpressionPtr MakeBoolean(bool truth);
// The operand, with an arbitrary value of its type in place of NULL.
ExpressionPtr WithoutNull(ExpressionPtr operand);

// For EXPLAIN. `names`: by column.
std::string Describe(const Expression& expression, const std::vector<std::string>& names);

}  // namespace kvd::sql
