// The statements around a SELECT (EXPLAIN, CREATE TABLE AS, CREATE MATERIALIZED VIEW), and DROP.
#pragma once

#include <string>
#include <vector>

#include "mapreduce/sql/binder/diagnostics.h"

namespace kvd::sql {

struct StatementParts {
  const Syntax* select = nullptr;
  bool explain = false;
  const Syntax* target = nullptr;  // the name to create or drop; null for a SELECT
  bool view = false;
  bool drop = false;  // of `target`; `select` is then an empty node
  bool if_exists = false;
  std::vector<std::string> column_names;  // of the target's first columns
};

// The result points into `statement`.
StatementParts SplitStatement(const Syntax& statement, Diagnostics& diagnostics);

// Gives the result's columns the names of the target's, and checks that these are distinct.
void NameColumns(const StatementParts& parts, std::vector<std::string>* names,
                 Diagnostics& diagnostics);

}  // namespace kvd::sql
