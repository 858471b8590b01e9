// Builds the catalog of functions. Internal to this folder: each file adds one topic.
#pragma once

#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mapreduce/sql/functions/function.h"

namespace kvd::sql {

using Kernel = Value (*)(Call&);

// A call cannot be cancelled. One that compares each part of a value with each part of another
// fails after about this many bytes.
inline constexpr int64_t kComparedBytesMax = int64_t{1} << 28;

class FunctionCatalog {
 public:
  // The result is valid until the next call.
  Function& Add(std::string_view name, std::initializer_list<Type> arguments, Type result,
                Kernel kernel);
  // Adds an overload for each number of `arguments` from `required` on.
  void AddOptional(std::string_view name, std::initializer_list<Type> arguments, size_t required,
                   Type result, Kernel kernel);
  // Requires: all overloads of `name` have been added.
  void AddAlias(std::string_view alias, std::string_view name);

  std::span<const Function> Find(std::string_view name) const;

 private:
  std::map<std::string, std::vector<Function>, std::less<>> functions_;
};

void AddCasts(FunctionCatalog& catalog);
void AddArithmetic(FunctionCatalog& catalog);
void AddMathFunctions(FunctionCatalog& catalog);
void AddNumberFormatting(FunctionCatalog& catalog);
void AddTextFunctions(FunctionCatalog& catalog);
void AddLikeOperators(FunctionCatalog& catalog);
void AddRegexFunctions(FunctionCatalog& catalog);
void AddJsonFunctions(FunctionCatalog& catalog);
void AddJsonConstructors(FunctionCatalog& catalog);
void AddDatetimeArithmetic(FunctionCatalog& catalog);
void AddDatetimeFields(FunctionCatalog& catalog);
void AddDatetimeFormatting(FunctionCatalog& catalog);
void AddDatetimeParsing(FunctionCatalog& catalog);

// The object T(first, second) of a call site, built again only when the texts change. It may keep
// the views that its constructor receives. A kernel can use only one T.
template <class T>
const T& Prepared(Call& call, std::string_view first, std::string_view second = {}) {
  struct Memo {
    std::string first;
    std::string second;
    std::optional<T> object;
  };
  Memo& memo = call.Cached<Memo>();
  if (!memo.object || memo.first != first || memo.second != second) {
    memo.object.reset();
    memo.first = first;
    memo.second = second;
    memo.object.emplace(memo.first, memo.second);
  }
  return *memo.object;
}

// Optional arguments.
inline int64_t IntegerOr(const Call& call, size_t index, int64_t absent) {
  return index < call.arguments.size() ? call[index].integer : absent;
}
inline std::string_view TextOr(const Call& call, size_t index, std::string_view absent) {
  return index < call.arguments.size() ? call[index].bytes() : absent;
}

inline Value FirstArgument(Call& call) { return call[0]; }

// The kernel with its two arguments exchanged.
template <Kernel kKernel>
Value Commuted(Call& call) {
  Value arguments[] = {call[1], call[0]};
  Call commuted{arguments, call.context, call.cache};
  return kKernel(commuted);
}

// Fails the context because `operation` has reached kComparedBytesMax.
Value FailTooComplex(std::string_view operation, Context& context);
// Copies a result into the arena. Fails the context if it is too long.
Value TextResult(std::string_view text, Context& context);

}  // namespace kvd::sql
