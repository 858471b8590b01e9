// Calls functions with the text forms of their arguments, in the time zone Europe/Berlin. An
// outcome is the text form of a result, "NULL", or "ERROR: " and a message.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "mapreduce/sql/functions/function.h"
#include "mapreduce/sql/values/text_form.h"

namespace kvd::sql {

inline Context BerlinContext() {
  Context context;
  context.zone = FindTimeZone("Europe/Berlin").value();
  return context;
}

inline std::string OutcomeOf(Type type, const Value& value, const Context& context) {
  if (context.failed()) return "ERROR: " + context.error;
  if (value.is_null()) return "NULL";
  std::string text;
  AppendText(type, value, context, &text);
  return text;
}

// Of an error, `expected` is only the beginning.
inline bool IsOutcome(const std::string& actual, const std::string& expected) {
  return expected.starts_with("ERROR: ") ? actual.starts_with(expected) : actual == expected;
}

inline std::string Reprint(Type type, std::string_view text) {
  Context context = BerlinContext();
  Value value = ParseValue(type, text, context);
  return OutcomeOf(type, value, context);
}

// All calls of a function share its cache, as the rows of a call site do. Requires: "NULL" only for
// a function that is not strict.
inline std::string CallWithTexts(const Function& function, const std::vector<std::string>& texts) {
  static std::map<const Function*, std::shared_ptr<void>> caches;
  Context context = BerlinContext();
  std::vector<Value> arguments;
  for (const std::string& text : texts) {
    Type type = function.arguments[std::min(arguments.size(), function.arguments.size() - 1)];
    arguments.push_back(text == "NULL" ? Value() : ParseValue(type, text, context));
  }
  if (context.failed()) return "invalid argument: " + context.error;
  Call call{arguments, context, caches[&function]};
  Value result = function.kernel(call);
  return OutcomeOf(function.result, result, context);
}

struct CallCase {
  std::string name;
  std::vector<Type> types;
  std::vector<std::string> arguments;
  std::string expected;
};

inline void ExpectCalls(std::span<const CallCase> cases) {
  for (const CallCase& call : cases) {
    std::string actual = "no such function";
    for (const Function& function : FindFunctions(call.name)) {
      std::vector<Type> types = function.arguments;
      if (function.variadic) types.resize(call.types.size(), function.arguments.back());
      if (types == call.types) actual = CallWithTexts(function, call.arguments);
    }
    EXPECT_PRED2(IsOutcome, actual.substr(0, 200), call.expected)
        << call.name << " " << testing::PrintToString(call.arguments).substr(0, 200);
  }
}

}  // namespace kvd::sql
