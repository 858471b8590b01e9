#include "mapreduce/sql/values/value.h"

#include <iterator>

namespace kvd::sql {
namespace {

// By the number of the type.
constexpr std::string_view kTypeNames[] = {"unknown",          "boolean",  "bigint", "numeric",
                                           "double precision", "text",     "date",   "timestamp",
                                           "timestamptz",      "interval", "jsonb"};

}  // namespace

std::string_view TypeName(Type type) {
  auto index = static_cast<size_t>(type);
  return kTypeNames[index < std::size(kTypeNames) ? index : 0];
}

std::optional<Type> FindType(std::string_view name) {
  for (size_t i = 1; i < std::size(kTypeNames); ++i) {
    if (kTypeNames[i] == name) return static_cast<Type>(i);
  }
  return std::nullopt;
}

}  // namespace kvd::sql
