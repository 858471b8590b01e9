#include "mapreduce/sql/values/text_form.h"

#include <charconv>

#include "mapreduce/sql/values/datetime.h"
#include "mapreduce/sql/values/double_text.h"
#include "mapreduce/sql/values/interval.h"
#include "mapreduce/sql/values/jsonb.h"
#include "mapreduce/sql/values/numeric.h"
#include "mapreduce/sql/values/scanner.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

Value ParseBoolean(std::string_view text, Context& context) {
  std::string word = AsciiLowered(TrimSpaces(text));
  auto abbreviates = [&word](std::string_view full) {
    return !word.empty() && word != "o" && full.starts_with(word);
  };
  for (std::string_view full : {"true", "yes", "on", "1"}) {
    if (abbreviates(full)) return Value::Boolean(true);
  }
  for (std::string_view full : {"false", "no", "off", "0"}) {
    if (abbreviates(full)) return Value::Boolean(false);
  }
  return FailSyntax("boolean", text, context);
}

Value ParseBigint(std::string_view text, Context& context) {
  std::string_view rest = TrimSpaces(text);
  if (rest.starts_with('+') && !rest.starts_with("+-")) rest.remove_prefix(1);
  int64_t number = 0;
  auto [end, error] = std::from_chars(rest.data(), rest.data() + rest.size(), number);
  if (error == std::errc::result_out_of_range) {
    return context.Fail("value " + Printable(text) + " is out of range for type bigint");
  }
  if (error == std::errc() && end == rest.data() + rest.size()) return Value::Integer(number);
  return FailSyntax("bigint", text, context);
}

}  // namespace

Value ParseValue(Type type, std::string_view text, Context& context) {
  switch (type) {
    case Type::kBoolean: return ParseBoolean(text, context);
    case Type::kBigint: return ParseBigint(text, context);
    case Type::kNumeric: return ParseNumeric(text, context);
    case Type::kDouble: return ParseDouble(text, context);
    case Type::kDate:
    case Type::kTimestamp:
    case Type::kTimestampTz: return ParseDatetime(type, text, context);
    case Type::kInterval: return ParseInterval(text, context);
    case Type::kJson: return ParseJson(text, context);
    case Type::kUnknown:
    case Type::kText: break;
  }
  return Value::Bytes(text);
}

void AppendText(Type type, const Value& value, const Context& context, std::string* out) {
  switch (type) {
    case Type::kBoolean: out->append(value.integer != 0 ? "true" : "false"); break;
    case Type::kBigint: {
      char text[20];
      char* end = std::to_chars(text, std::end(text), value.integer).ptr;
      out->append(text, static_cast<size_t>(end - text));
      break;
    }
    case Type::kNumeric: AppendNumeric(value, out); break;
    case Type::kDouble: AppendDouble(value.real, out); break;
    case Type::kDate:
    case Type::kTimestamp:
    case Type::kTimestampTz: AppendDatetime(type, value.integer, context.zone, out); break;
    case Type::kInterval: AppendInterval(value, out); break;
    case Type::kUnknown:
    case Type::kText:
    case Type::kJson: out->append(value.bytes()); break;
  }
}

}  // namespace kvd::sql
