// Builds the calls in SQL expressions that convert between cells and SQL's types. Pure.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "mapreduce/sql/expression/expression.h"

namespace kvd::mapreduce {

// A call of `kernel`, which the expression owns. A NULL argument gives NULL.
inline sql::ExpressionPtr OwnedCall(const char* name, sql::Type result, sql::Expressions arguments,
                                    std::function<sql::Value(sql::Call&)> kernel) {
  auto owner = std::make_shared<std::pair<sql::Function, sql::ExpressionPtr>>();
  owner->first = {name, {}, result, std::move(kernel)};
  for (const sql::ExpressionPtr& argument : arguments)
    owner->first.arguments.push_back(argument->type);
  owner->second = sql::MakeCall(&owner->first, std::move(arguments));
  return {owner, owner->second.get()};
}

// `convert` maps a text and a context to a value.
template <class Convert>
sql::ExpressionPtr Conversion(const char* name, sql::Type result, sql::ExpressionPtr text,
                              Convert convert) {
  return OwnedCall(name, result, {std::move(text)},
                   [convert](sql::Call& call) { return convert(call[0].bytes(), call.context); });
}

}  // namespace kvd::mapreduce
