// The columns that the items of a FROM clause make visible.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "mapreduce/sql/binder/diagnostics.h"
#include "mapreduce/sql/expression/analysis.h"

namespace kvd::sql {

struct ScopeColumn {
  std::string table;
  std::string name;
  ExpressionPtr value;
  bool hidden = false;  // not part of *
  bool merged = false;  // by USING: visible only with its table's name
};

struct Scope {
  // Null if there is no such column. `table` may be empty.
  ExpressionPtr Find(const Syntax& at, const std::string& table, const std::string& name,
                     Diagnostics& diagnostics) const;
  // The columns that its values read.
  ColumnSet Columns() const;
  bool HasTable(const std::string& table) const;
  // The columns of * or `table`.*.
  std::vector<ScopeColumn> Expand(const std::string& table) const;
  // The error for a column that Find has not found.
  std::string Missing(const std::string& table, const std::string& name) const;
  // Fails if both have a table of the same name.
  void Append(const Syntax& at, const Scope& other, Diagnostics& diagnostics);

  std::vector<ScopeColumn> columns;
};

// The parser folds an unquoted name to lower case and truncates a long one, but a file's header
// has neither done to it.
bool MatchesLoosely(const std::string& column, const std::string& name);

std::string Quoted(std::string_view name);

}  // namespace kvd::sql
