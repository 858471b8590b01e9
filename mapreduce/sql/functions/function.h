// The catalog of scalar functions, operators and casts. Pure and thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "mapreduce/sql/values/context.h"

namespace kvd::sql {

// The arguments of a function for one row.
struct Call {
  const Value& operator[](size_t index) const { return arguments[index]; }
  // An object that persists between the rows of one call site, such as a compiled pattern.
  template <class T>
  T& Cached() {
    if (cache == nullptr) cache = std::make_shared<T>();
    return *static_cast<T*>(cache.get());
  }

  std::span<const Value> arguments;
  Context& context;
  std::shared_ptr<void>& cache;
};

struct Function {
  std::string name;  // as in PostgreSQL's catalog: "btrim", "+", "~~"
  std::vector<Type> arguments;
  Type result = Type::kUnknown;
  // The result's bytes are in the context's arena or in an argument.
  std::function<Value(Call&)> kernel;
  bool strict = true;     // a NULL argument gives NULL, without a call of the kernel
  bool variadic = false;  // the last argument may be repeated
};

// All overloads; empty if there is no such function or operator. Comparisons are not functions.
std::span<const Function> FindFunctions(std::string_view name);
// Casts are the overloads of this name, and differ also in their result.
inline constexpr std::string_view kCastName = "(cast)";
// Null if there is no such cast.
const Function* FindCast(Type from, Type to);

}  // namespace kvd::sql
