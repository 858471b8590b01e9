// The arguments of JSON functions that name members and elements. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mapreduce/sql/functions/catalog.h"

namespace kvd::sql {

// The text form of a one-dimensional array of texts.
struct JsonPath {
  JsonPath(std::string_view text, std::string_view /*unused*/);

  std::vector<std::optional<std::string>> steps;  // absent: NULL
  bool valid = false;
};

// The second argument. Fails the context if it is not valid.
const JsonPath& JsonPathOf(Call& call);

// The array position that a step names, if it is an integer.
std::optional<int64_t> JsonIndexOf(std::string_view step);

// The text as a normalised JSON string.
std::string QuotedJson(std::string_view text);

}  // namespace kvd::sql
