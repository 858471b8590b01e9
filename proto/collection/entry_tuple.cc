#include "proto/collection/entry_tuple.h"

#include <bit>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <cstdlib>

#include "absl/numeric/int128.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::collections {
namespace {

// The first bytes of elements. An integer's is kZeroCode plus or minus its length.
constexpr char kStringCode = 0x02;
constexpr char kZeroCode = 0x14;
constexpr char kDoubleCode = 0x21;
constexpr char kFalseCode = 0x26;
constexpr char kTrueCode = 0x27;

constexpr uint64_t kSignBit = uint64_t{1} << 63;
// The largest difference between an integer of 64 bits and its nearest double.
constexpr int kRemainderMax = 1'024;
constexpr int kRemainderBytesMax = 2;

void PackNumber(double nearest, int remainder, std::string* tuple) {
  Writer writer(tuple);
  const auto bits = std::bit_cast<uint64_t>(nearest == 0 ? 0.0 : nearest);
  writer.Byte(kDoubleCode);
  writer.Fixed64((bits & kSignBit) != 0 ? ~bits : bits ^ kSignBit);
  const int magnitude = std::abs(remainder);
  int length = magnitude == 0 ? 0 : magnitude < 256 ? 1 : kRemainderBytesMax;
  writer.Byte(static_cast<uint8_t>(kZeroCode + (remainder < 0 ? -length : length)));
  while (length-- > 0)
    writer.Byte(static_cast<uint8_t>((remainder < 0 ? ~magnitude : magnitude) >> 8 * length));
}

// Returns false unless the text is an integer that the type can represent.
template <class Integer>
bool PackInteger(std::string_view text, std::string* tuple) {
  Integer exact = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), exact);
  if (error != std::errc() || end != text.data() + text.size()) return false;
  const auto nearest = static_cast<double>(exact);
  PackNumber(nearest, static_cast<int>(absl::int128(exact) - absl::int128(nearest)), tuple);
  return true;
}

// Reads the rest of a string, after its type code.
std::string ReadString(Reader* reader) {
  std::string text;
  while (reader->ok()) {
    const auto byte = static_cast<char>(reader->Byte());
    if (byte == '\0' && !reader->rest().starts_with('\xff')) break;
    if (byte == '\0') reader->Byte();
    text.push_back(byte);
  }
  if (!IsUtf8(text)) reader->Fail();
  return text;
}

std::string ReadElementText(Reader* reader) {
  const int code = reader->Byte();
  if (code == kPackedNull) return "null";
  if (code == kStringCode) return Quote(ReadString(reader));
  if (code == kFalseCode || code == kTrueCode) return code == kTrueCode ? "true" : "false";
  if (code == kDoubleCode) {
    const uint64_t bits = reader->Fixed64();
    const auto number = std::bit_cast<double>((bits & kSignBit) != 0 ? bits ^ kSignBit : ~bits);
    char buffer[32];
    const std::string text(buffer, std::to_chars(buffer, std::end(buffer), number).ptr);
    return text.find_first_not_of("-0123456789") == text.npos ? text + ".0" : text;
  }
  const int length = std::abs(code - kZeroCode);
  if (length > kRemainderBytesMax) reader->Fail();
  int magnitude = 0;
  for (int i = 0; i < length && reader->ok(); ++i)
    magnitude = magnitude << 8 | (reader->Byte() ^ (code < kZeroCode ? 0xff : 0));
  return std::to_string(code < kZeroCode ? -magnitude : magnitude);
}

}  // namespace

void PackString(std::string_view text, std::string* tuple) {
  tuple->push_back(kStringCode);
  for (size_t zero = text.find('\0'); zero != text.npos; zero = text.find('\0')) {
    tuple->append(text.substr(0, zero + 1)).push_back('\xff');
    text.remove_prefix(zero + 1);
  }
  tuple->append(text).push_back('\0');
}

void PackScalar(const JsonValue& value, std::string* tuple) {
  if (value.is_null()) return tuple->push_back(kPackedNull);
  if (value.is_string()) return PackString(Unquote(value.text), tuple);
  if (value.is_boolean()) return tuple->push_back(value.text == "true" ? kTrueCode : kFalseCode);
  if (PackInteger<int64_t>(value.text, tuple) || PackInteger<uint64_t>(value.text, tuple)) return;
  double nearest = 0;
  const bool parsed = absl::SimpleAtod(ToAbsl(value.text), &nearest);
  KVD_CHECK(parsed);
  PackNumber(nearest, 0, tuple);
}

KeyRange RangeOfType(std::string_view packed) {
  if (packed[0] == kFalseCode || packed[0] == kTrueCode) return {{kFalseCode}, {kTrueCode + 1}};
  return {{packed[0]}, {static_cast<char>(packed[0] + 1)}};
}

KeyRange RangeOfNearest(double nearest) {
  const int remainder = std::abs(nearest) < 0x1p53 ? 0 : kRemainderMax;
  KeyRange range;
  PackNumber(nearest, -remainder, &range.start);
  PackNumber(nearest, remainder, &range.end);
  range.end.push_back('\xff');
  return range;
}

std::optional<std::string> UnpackString(std::string_view tuple) {
  Reader reader(tuple);
  if (reader.Byte() != kStringCode) return std::nullopt;
  std::string text = ReadString(&reader);
  return reader.Done() ? std::optional(std::move(text)) : std::nullopt;
}

std::optional<std::string> TupleText(std::string_view tuple) {
  Reader reader(tuple);
  std::string text = "(";
  while (!reader.rest().empty())
    absl::StrAppend(&text, text.size() > 1 ? ", " : "", ReadElementText(&reader));
  return reader.ok() ? std::optional(text + ')') : std::nullopt;
}

}  // namespace kvd::collections
