// A query as a tree of relational operators. Every column of the query has its own number, by which
// expressions refer to it. Immutable values.
#pragma once

#include <cstdint>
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
  std::vector<uint32_t> columns;  // of the keys, the accumulators and the ordered aggregates
};

struct Unnesting {
  RelationPtr input;
  UnnestStep step;
  uint32_t column = 0;
};

// ORDER BY, OFFSET and LIMIT.
struct Ordering {
  RelationPtr input;
  std::vector<SortKey> keys;
  uint64_t offset = 0;
  uint64_t limit = kNoLimit;
};

struct Relation {
  using Operator = std::variant<SingleRow, TableScan, Selection, Computation, Joined, Grouping,
                                Unnesting, Ordering>;
  Operator op;
  ColumnSet columns;  // that it yields
};

RelationPtr MakeRelation(Relation::Operator op);

// The names and types of a query's columns, by number.
struct ColumnCatalog {
  uint32_t Add(std::string name, Type type) {
    names.push_back(std::move(name));
    types.push_back(type);
    return static_cast<uint32_t>(types.size() - 1);
  }
  ExpressionPtr Reference(uint32_t column) const { return MakeColumn(types[column], column); }

  std::vector<std::string> names;  // for EXPLAIN
  std::vector<Type> types;
};

struct LogicalQuery {
  ColumnCatalog catalog;
  RelationPtr root;
  std::vector<uint32_t> columns;  // of the result
  std::vector<std::string> names;
};

}  // namespace kvd::sql
