// The text forms of values: those of PostgreSQL with DateStyle ISO. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "mapreduce/sql/values/context.h"

namespace kvd::sql {

// Fails the context if the text is not valid for the type. The result may point into `text`.
Value ParseValue(Type type, std::string_view text, Context& context);
// Booleans are true and false. Requires: not NULL.
void AppendText(Type type, const Value& value, const Context& context, std::string* out);

// By a name of the IANA database, or UTC. Never reads a file outside that database.
std::optional<absl::TimeZone> FindTimeZone(std::string_view name);

}  // namespace kvd::sql
