#include "client/tools/types/cell_kind.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <chrono>
#include <cstring>

#include "absl/strings/match.h"
#include "mapreduce/sql/values/text_form.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::tables {
namespace {

bool IsDecimalDigit(char c) { return c >= '0' && c <= '9'; }

// Reads a text from left to right.
class CellReader {
 public:
  explicit CellReader(std::string_view text) : at_(text.data()), end_(at_ + text.size()) {}

  bool done() const { return at_ == end_; }
  bool Take(char c) {
    if (done() || *at_ != c) return false;
    ++at_;
    return true;
  }
  // Returns their number.
  size_t TakeDigits() {
    const char* start = at_;
    while (!done() && IsDecimalDigit(*at_)) ++at_;
    return static_cast<size_t>(at_ - start);
  }
  // -1 if fewer digits follow.
  int TakeNumber(int digits) {
    int number = 0;
    for (; digits > 0; --digits, ++at_) {
      if (done() || !IsDecimalDigit(*at_)) return -1;
      number = number * 10 + (*at_ - '0');
    }
    return number;
  }
  bool TakeTwoDigitsUpTo(int highest) {
    int number = TakeNumber(2);
    return number >= 0 && number <= highest;
  }

 private:
  const char* at_;
  const char* const end_;
};

template <class Number>
bool IsInRangeOf(std::string_view text) {
  Number number = 0;
  return std::from_chars(text.data(), text.data() + text.size(), number).ec == std::errc();
}

CellKind ClassifyNumber(std::string_view text) {
  // Without an exponent, a number of this length is within the range of double precision.
  constexpr size_t kBytesMax = 300;
  constexpr size_t kSafeIntegerDigits = 18;
  constexpr size_t kExponentDigitsMax = 3;
  CellReader reader(text);
  size_t sign = reader.Take('-') ? 1 : 0;
  size_t digits = reader.TakeDigits();
  if (text.size() > kBytesMax || (digits > 1 && text[sign] == '0')) return CellKind::kText;
  if (reader.done() && digits > 0) {
    bool fits = digits <= kSafeIntegerDigits || IsInRangeOf<int64_t>(text);
    return fits ? CellKind::kInteger : CellKind::kDecimal;
  }
  if (reader.Take('.')) digits = reader.TakeDigits();
  if (digits == 0) return CellKind::kText;
  if (reader.done()) return CellKind::kDecimal;
  if (!reader.Take('e') && !reader.Take('E')) return CellKind::kText;
  if (!reader.Take('-')) reader.Take('+');
  digits = reader.TakeDigits();
  bool valid = reader.done() && digits > 0 && digits <= kExponentDigitsMax;
  return valid && IsInRangeOf<double>(text) ? CellKind::kDecimal : CellKind::kText;
}

bool TakeDate(CellReader* reader) {
  int year = reader->TakeNumber(4);
  int month = year > 0 && reader->Take('-') ? reader->TakeNumber(2) : -1;
  int day = month > 0 && reader->Take('-') ? reader->TakeNumber(2) : -1;
  return day > 0 && (std::chrono::year(year) / month / day).ok();
}

bool TakeTimeOfDay(CellReader* reader) {
  constexpr size_t kFractionDigitsMax = 9;
  if (!reader->TakeTwoDigitsUpTo(23) || !reader->Take(':') || !reader->TakeTwoDigitsUpTo(59))
    return false;
  if (!reader->Take(':')) return true;
  if (!reader->TakeTwoDigitsUpTo(59)) return false;
  if (!reader->Take('.')) return true;
  size_t digits = reader->TakeDigits();
  return digits > 0 && digits <= kFractionDigitsMax;
}

bool TakeOffset(CellReader* reader) {
  if (reader->Take('Z')) return true;
  if (!(reader->Take('+') || reader->Take('-')) || !reader->TakeTwoDigitsUpTo(15)) return false;
  if (reader->done()) return true;
  reader->Take(':');
  return reader->TakeTwoDigitsUpTo(59);
}

CellKind ClassifyWord(std::string_view text) {
  constexpr std::array<std::string_view, 8> kNonFinite = {"NaN", "nan",  "Infinity", "-Infinity",
                                                          "Inf", "-Inf", "inf",      "-inf"};
  switch (text[0] | 0x20) {
    case 't':
      return absl::EqualsIgnoreCase(ToAbsl(text), "true") ? CellKind::kBoolean : CellKind::kText;
    case 'f':
      return absl::EqualsIgnoreCase(ToAbsl(text), "false") ? CellKind::kBoolean : CellKind::kText;
    case 'n':
    case 'i':
    case '-':
      return std::ranges::count(kNonFinite, text) > 0 ? CellKind::kNonFinite : CellKind::kText;
    default: return CellKind::kText;
  }
}

// The high bit of each byte that is not a digit is set; so may be that of the byte after a byte
// that is not ASCII. Requires: 1 to 8 bytes.
uint64_t NonDigitBytes(std::string_view text) {
  static_assert(std::endian::native == std::endian::little);
  constexpr uint64_t kEachByte = 0x0101010101010101;
  const size_t size = text.size();
  auto bytes_at = [text](auto bytes, size_t at) {
    std::memcpy(&bytes, text.data() + at, sizeof(bytes));
    return uint64_t{bytes} << (8 * at);
  };
  // The loads overlap, so that none reads beyond the text.
  uint64_t word = size >= 4 ? bytes_at(uint32_t{}, 0) | bytes_at(uint32_t{}, size - 4)
                            : bytes_at(uint8_t{}, 0) | bytes_at(uint8_t{}, size / 2) |
                                  bytes_at(uint8_t{}, size - 1);
  word ^= kEachByte * '0';
  return ((word + kEachByte * (0x80 - 10)) | word) & (kEachByte * 0x80 >> (8 * (8 - size)));
}

// Not inlined, so that ClassifyCell needs no stack frame.
[[gnu::noinline]] CellKind ClassifyOtherCell(std::string_view cell) {
  if (!IsDecimalDigit(cell[0]) && cell[0] != '-' && cell[0] != '.') return ClassifyWord(cell);
  if (cell.size() >= 10 && cell[4] == '-' && cell[7] == '-') return ClassifyJsonString(cell);
  CellKind kind = ClassifyNumber(cell);
  return kind == CellKind::kText ? ClassifyWord(cell) : kind;
}

}  // namespace

std::string TypeOfKind(CellKind kind) {
  constexpr std::array<const char*, kCellKinds> kTypes = {
      "",     "boolean",   "bigint",      "numeric", "double precision",
      "date", "timestamp", "timestamptz", "text",    "jsonb"};
  return kTypes[static_cast<size_t>(kind)];
}

CellKind ClassifyJsonString(std::string_view contents) {
  CellReader reader(contents);
  if (!TakeDate(&reader)) return CellKind::kText;
  if (reader.done()) return CellKind::kDate;
  if (!(reader.Take('T') || reader.Take(' ')) || !TakeTimeOfDay(&reader)) return CellKind::kText;
  bool has_offset = !reader.done();
  if (has_offset && !(TakeOffset(&reader) && reader.done())) return CellKind::kText;
  // An offset, or rounding to microseconds, can move these days out of the range of the type.
  if (contents.starts_with("0001-01-01") || contents.starts_with("9999-12-31")) {
    sql::Context context;
    sql::ParseValue(has_offset ? sql::Type::kTimestampTz : sql::Type::kTimestamp, contents,
                    context);
    if (context.failed()) return CellKind::kText;
  }
  return has_offset ? CellKind::kTimestampTz : CellKind::kTimestamp;
}

CellKind ClassifyCell(std::string_view cell) {
  if (cell.empty()) return CellKind::kNull;
  // Most cells are short numbers, on which a loop would mispredict its end.
  if (cell.size() > 8 || cell[0] == '0') return ClassifyOtherCell(cell);
  uint64_t others = NonDigitBytes(cell);
  if (others == 0) return CellKind::kInteger;
  size_t at = static_cast<size_t>(std::countr_zero(others)) / 8;
  bool is_decimal = (others & (others - 1)) == 0 && cell[at] == '.' && at + 1 < cell.size();
  return is_decimal ? CellKind::kDecimal : ClassifyOtherCell(cell);
}

}  // namespace kvd::tables
