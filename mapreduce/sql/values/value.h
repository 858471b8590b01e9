// The types and values of SQL. A value does not know its type, and does not own its bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace kvd::sql {

// The numbers are part of a compiled query.
enum class Type : uint8_t {
  kUnknown = 0,  // of NULL or a quoted literal, until its context determines a type
  kBoolean = 1,
  kBigint = 2,
  kNumeric = 3,
  kDouble = 4,
  kText = 5,
  kDate = 6,
  kTimestamp = 7,
  kTimestampTz = 8,
  kInterval = 9,
  kJson = 10,
};

// boolean, bigint, numeric, double precision, text, date, timestamp, timestamptz, interval, jsonb.
std::string_view TypeName(Type type);
// The inverse of TypeName.
std::optional<Type> FindType(std::string_view name);

inline constexpr size_t kTextBytesMax = 8 << 20;

//   boolean                 `integer` is 0 or 1
//   bigint                  `integer`
//   numeric                 `integer` / 10^`scale`, with `scale` >= 0. If the digits do not fit,
//                           the form is kBytes, and the bytes are the number's text
//   double precision        `real`
//   text                    bytes, usually UTF-8
//   date                    `integer`: days since 1970-01-01
//   timestamp, timestamptz  `integer`: microseconds since 1970-01-01 00:00 (UTC for timestamptz)
//   interval                `scale` months, `size` days and `integer` microseconds
//   jsonb                   bytes: the normalised text, as PostgreSQL prints it
struct Value {
  enum class Form : uint8_t { kNull, kInline, kBytes };

  static Value Integer(int64_t number) { return {{.integer = number}, 0, 0, Form::kInline}; }
  static Value Boolean(bool truth) { return Integer(truth ? 1 : 0); }
  static Value Double(double number) { return {{.real = number}, 0, 0, Form::kInline}; }
  static Value Decimal(int64_t digits, int scale) {
    return {{.integer = digits}, 0, static_cast<int16_t>(scale), Form::kInline};
  }
  // The bytes must outlive the value.
  static Value Bytes(std::string_view bytes) {
    return {{.data = bytes.data()}, static_cast<int32_t>(bytes.size()), 0, Form::kBytes};
  }

  bool is_null() const { return form == Form::kNull; }
  bool is_true() const { return form == Form::kInline && integer != 0; }
  bool has_bytes() const { return form == Form::kBytes; }
  std::string_view bytes() const { return {data, static_cast<size_t>(size)}; }

  union {
    int64_t integer = 0;
    double real;
    const char* data;
  };
  int32_t size = 0;
  int16_t scale = 0;
  Form form = Form::kNull;
};
static_assert(sizeof(Value) == 16);

}  // namespace kvd::sql
