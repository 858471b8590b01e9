// The text form of double precision values. Pure.
#pragma once

#include <string>
#include <string_view>

#include "mapreduce/sql/values/context.h"

namespace kvd::sql {

// Accepts surrounding spaces, NaN and Infinity. Fails the context on overflow and underflow.
Value ParseDouble(std::string_view text, Context& context);
// The shortest text that is closer to `number` than to any other double.
void AppendDouble(double number, std::string* out);

}  // namespace kvd::sql
