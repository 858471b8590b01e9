// Compiles the parameter `select` to the plan of an SQL query. Pure.
//
// The map function evaluates `inputs`, and emits them as CSV: the first `keys` as the key, and the
// others as the value. The reduce function runs the remaining operators once for each key.
#pragma once

#include <optional>
#include <vector>

#include "mapreduce/functions/query/compiler.h"
#include "mapreduce/sql/program/program.h"

namespace kvd::mapreduce {

struct SelectPlan {
  // The accumulators that make up the subtotal of one item. A key has none.
  struct Subtotal {
    std::optional<size_t> count;
    std::optional<size_t> value;  // a sum, a minimum or a maximum
    bool is_number_key = false;   // the value is a result of NumberKey
  };

  // After an error, which the compiler keeps, the plan is meaningless.
  static SelectPlan Compile(const std::vector<Syntax>& items, Compiler* compiler);

  bool groups() const { return keys < inputs.size(); }
  // Whether a state of a fixed size stands for any number of rows.
  bool has_subtotals() const { return groups() && aggregation.ordered.empty() && !top; }

  std::vector<Operand> inputs;
  size_t keys = 0;

  // These two read the cells of a value, as texts.
  sql::Aggregation aggregation;
  std::optional<sql::ShuffleSink> top;
  // Of type text. They read the cells of the key, the results of `aggregation`, then the columns of
  // `top`. A group has one row for each row of `top`, and at least one.
  sql::Expressions outputs;
  std::vector<Subtotal> subtotals;  // for each item
};

}  // namespace kvd::mapreduce
