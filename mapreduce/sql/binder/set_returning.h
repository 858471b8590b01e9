// The signatures of the functions that return several rows.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "mapreduce/sql/binder/typing.h"
#include "mapreduce/sql/program/program.h"

namespace kvd::sql {

struct SetReturningCall {
  ExpandStep step;  // with ordinality, which the planner drops if no operator reads it
  std::vector<std::pair<std::string, Type>> columns;  // one without a name takes its table's
};

bool IsSetReturning(const std::string& name);

// Requires: IsSetReturning(name).
SetReturningCall BindSetReturningCall(const Syntax& at, const std::string& name,
                                      Expressions arguments, Typing& typing,
                                      Diagnostics& diagnostics);

}  // namespace kvd::sql
