// A query as a tree of relational operators. Every column of the query has its own number, by which
// expressions refer to it. Immutable values.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "mapreduce/sql/expression/analysis.h"
#include "mapreduce/sql/program/program.h"

namespace kvd::sql {

struct Relation;
using RelationPtr = std::shared_ptr<const Relation>;

// One row without columns.
struct SingleRow {};

// VALUES. The last column numbers the rows.
struct ConstantRows {
  RowsSource source;
  std::vector<uint32_t> columns;
};

struct TableScan {
  std::string prefix;
  ScanSource source;
  uint32_t first_column = 0;  // the number of source.columns[0]; the others follow
};

struct Selection {
  RelationPtr input;
  Expressions conditions;
};

// Adds columns to those of its input.
struct Computation {
  RelationPtr input;
  std::vector<std::pair<uint32_t, ExpressionPtr>> columns;
  // Set only if the input is a TableScan: the column that holds its key without the prefix.
  std::optional<uint32_t> key_suffix = std::nullopt;
};

struct Joined {
  JoinKind kind = JoinKind::kInner;
  RelationPtr left;
  RelationPtr right;
  Expressions conditions;
  uint32_t mark = 0;  // the column of JoinKind::kMark
};

struct Grouping {
  RelationPtr input;
  Aggregation aggregation;
  std::vector<uint32_t> columns;   // of the keys, the accumulators and the ordered aggregates
  std::vector<std::string> seeds;  // see SeededAggregateSink
};

struct Unnesting {
  RelationPtr input;
  ExpandStep step;
  std::vector<uint32_t> columns;
};

// UNION ALL.
struct Concatenation {
  struct Branch {
    RelationPtr input;
    std::vector<uint32_t> columns;  // for each of the result's
  };
  std::vector<Branch> branches;
  std::vector<uint32_t> columns;
};

// One use of a WITH query that is computed once. No rewrite enters `rows`, which reads no column of
// an enclosing query.
struct SharedRows {
  RelationPtr rows;
  std::vector<uint32_t> sources;  // for each of `columns`: the column of `rows`
  std::vector<uint32_t> columns;
  std::vector<SortKey> order = {};  // see ImpliedOrder
};

// Adds the results of window functions to its input.
struct Windowing {
  RelationPtr input;
  Expressions partition;
  std::vector<SortKey> order;
  std::vector<std::pair<uint32_t, WindowFunction>> columns;
};

// ORDER BY, OFFSET and LIMIT.
struct Ordering {
  RelationPtr input;
  std::vector<SortKey> keys;
  uint64_t offset = 0;
  uint64_t limit = kNoLimit;
};

struct Relation {
  using Operator =
      std::variant<SingleRow, TableScan, Selection, Computation, Joined, Grouping, Unnesting,
                   Ordering, ConstantRows, Concatenation, Windowing, SharedRows>;
  Operator op;
  ColumnSet columns;  // that it yields
  ColumnSet free;     // of enclosing queries, which it or one of its inputs reads
};

RelationPtr MakeRelation(Relation::Operator op);
std::vector<RelationPtr> InputsOf(const Relation& relation);

// Visit the expressions of an operator, without those of its inputs. None is null.
using ExpressionVisitor = std::function<void(ExpressionPtr&)>;
void VisitExpressions(Relation::Operator& op, const ExpressionVisitor& visit);
void VisitExpressions(WindowFunction& function, const ExpressionVisitor& visit);
// The columns that an operator's own expressions read.
ColumnSet ColumnsReadBy(Relation::Operator op);

// The columns that are in both sets.
ColumnSet Intersection(const ColumnSet& a, const ColumnSet& b);
// Removes the conditions that read only `columns`, and returns them.
Expressions TakeWithin(Expressions* conditions, const ColumnSet& columns);
// Replaces each column of `from` by the expression at its index in `to`.
ExpressionPtr ReplaceColumns(const ExpressionPtr& expression, const std::vector<uint32_t>& from,
                             const Expressions& to);

// The names and types of a query's columns, by number.
struct ColumnCatalog {
  uint32_t Add(std::string name, Type type) {
    names.push_back(std::move(name));
    types.push_back(type);
    return static_cast<uint32_t>(types.size() - 1);
  }
  ExpressionPtr Reference(uint32_t column) const { return MakeColumn(types[column], column); }
  Expressions References(const std::vector<uint32_t>& columns) const;

  std::vector<std::string> names;  // for EXPLAIN
  std::vector<Type> types;
};

struct LogicalQuery {
  ColumnCatalog catalog;
  RelationPtr root;
  std::vector<uint32_t> columns;  // of the result
  std::vector<std::string> names;
  // Positions in `columns`: the keys of GROUP BY, if they are all there and identify a row.
  std::vector<uint32_t> group_key = {};
  ColumnSet starred = {};  // the columns that * has selected
  // Columns of tables whose inferred type, text, decides an order or is stored with the result.
  ColumnSet ordered_texts = {};
};

}  // namespace kvd::sql
