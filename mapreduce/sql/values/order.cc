// A key is one byte for NULL, 0x00 or 0xff. Otherwise it begins with a byte near 0x80, and all its
// bytes are inverted for a descending order:
//
//   integer      0x80 + n, or 0x7f - n if negative; then the n significant bytes, big-endian
//   double       an integer with the order of the doubles
//   interval     two integers: whole days, and the remaining microseconds
//   text, jsonb  0x80; the bytes, with 0x00 as 0x00 0xff; 0x00 0x01
//   numeric      0x80 for zero. Otherwise 0x81; the magnitude in two bytes; 4 bits of digit + 1 for
//                each significant digit; 4 or 8 zero bits. Inverted if negative
#include "mapreduce/sql/values/order.h"

#include <bit>
#include <cmath>

#include "mapreduce/sql/values/datetime.h"
#include "mapreduce/sql/values/jsonb.h"
#include "mapreduce/sql/values/numeric_digits.h"

namespace kvd::sql {
namespace {

constexpr unsigned kKeyMiddle = 0x80;

template <class T>
int ThreeWay(const T& a, const T& b) {
  return a < b ? -1 : b < a ? 1 : 0;
}

// Its own inverse.
int64_t FlipNegative(int64_t bits) { return bits < 0 ? bits ^ INT64_MAX : bits; }

int64_t DoubleRank(double number) {
  if (std::isnan(number)) return INT64_MAX;
  return number == 0 ? 0 : FlipNegative(std::bit_cast<int64_t>(number));
}

std::pair<int64_t, int64_t> IntervalRank(const Value& value) {
  return {int64_t{value.scale} * 30 + value.size + DayOf(value.integer), TimeOfDay(value.integer)};
}

void InvertFrom(size_t begin, std::string* key) {
  for (size_t i = begin; i < key->size(); ++i) (*key)[i] = static_cast<char>(~(*key)[i]);
}

void AppendIntegerKey(int64_t number, std::string* out) {
  auto bits = static_cast<uint64_t>(number);
  auto bytes = static_cast<unsigned>(std::bit_width(number < 0 ? ~bits : bits) + 7) / 8;
  char key[9];
  key[0] = static_cast<char>(number < 0 ? kKeyMiddle - 1 - bytes : kKeyMiddle + bytes);
  for (unsigned i = bytes; i > 0; --i, bits >>= 8) key[i] = static_cast<char>(bits);
  out->append(key, bytes + 1);
}

void AppendBytesKey(std::string_view bytes, std::string* out) {
  // Most keys are short and have no zero byte: they need one append.
  constexpr size_t kShortBytes = 29;
  if (bytes.size() <= kShortBytes) {
    char key[kShortBytes + 3];
    size_t size = 0;
    key[size++] = static_cast<char>(kKeyMiddle);
    for (; size <= bytes.size() && bytes[size - 1] != '\0'; ++size) key[size] = bytes[size - 1];
    if (size > bytes.size()) {
      key[size++] = '\0';
      key[size++] = '\1';
      out->append(key, size);
      return;
    }
  }
  out->push_back(static_cast<char>(kKeyMiddle));
  for (size_t zero = bytes.find('\0'); zero != std::string_view::npos; zero = bytes.find('\0')) {
    out->append(bytes.substr(0, zero + 1)).push_back('\xff');
    bytes.remove_prefix(zero + 1);
  }
  out->append(bytes).append("\0\1", 2);
}

void AppendNumericKey(const Value& value, std::string* out) {
  NumericDigits number(value);
  std::string_view digits = number.digits().substr(0, number.digits().find_last_not_of('0') + 1);
  size_t begin = out->size();
  out->push_back(static_cast<char>(digits.empty() ? kKeyMiddle : kKeyMiddle + 1));
  if (digits.empty()) return;
  int magnitude = number.magnitude() + 0x8000;
  out->push_back(static_cast<char>(magnitude >> 8));
  out->push_back(static_cast<char>(magnitude));
  auto nibble = [digits](size_t i) { return i < digits.size() ? digits[i] - '0' + 1 : 0; };
  for (size_t i = 0; i <= digits.size(); i += 2) {
    out->push_back(static_cast<char>(nibble(i) << 4 | nibble(i + 1)));
  }
  if (number.negative()) InvertFrom(begin, out);
}

int CompareNumeric(const Value& a, const Value& b) {
  if (!a.has_bytes() && !b.has_bytes()) {
    int shift = a.scale - b.scale;
    if (shift == 0) return ThreeWay(a.integer, b.integer);
    if (std::abs(shift) <= kPowerOfTenMax) {
      return ThreeWay(__int128{a.integer} * kPowersOfTen[std::max(-shift, 0)],
                      __int128{b.integer} * kPowersOfTen[std::max(shift, 0)]);
    }
  }
  std::string a_key;
  std::string b_key;
  AppendNumericKey(a, &a_key);
  AppendNumericKey(b, &b_key);
  return a_key.compare(b_key);
}

// 0 at the end.
unsigned TakeKeyByte(std::string_view* in) {
  if (in->empty()) return 0;
  auto byte = static_cast<unsigned char>(in->front());
  in->remove_prefix(1);
  return byte;
}

int64_t TakeIntegerKey(unsigned first, std::string_view* in) {
  bool negative = first < kKeyMiddle;
  uint64_t bits = negative ? UINT64_MAX : 0;
  unsigned bytes = std::min(negative ? kKeyMiddle - 1 - first : first - kKeyMiddle, 8U);
  for (; bytes > 0; --bytes) bits = bits << 8 | TakeKeyByte(in);
  return static_cast<int64_t>(bits);
}

Value TakeBytesKey(std::string_view* in, Arena& arena) {
  std::string unescaped;
  while (true) {
    std::string_view part = in->substr(0, in->find('\0'));
    in->remove_prefix(part.size());
    TakeKeyByte(in);
    if (TakeKeyByte(in) != 0xff) {
      return arena.Copy(unescaped.empty() ? part : std::string_view(unescaped.append(part)));
    }
    unescaped.append(part).push_back('\0');
  }
}

void SkipNumericKey(unsigned first, std::string_view* in) {
  if (first == kKeyMiddle) return;
  in->remove_prefix(std::min<size_t>(in->size(), 2));
  unsigned end = first < kKeyMiddle ? 0xf : 0;
  while (!in->empty() && (TakeKeyByte(in) & 0xf) != end) continue;
}

}  // namespace

int Compare(Type type, const Value& a, const Value& b) {
  switch (type) {
    case Type::kNumeric: return CompareNumeric(a, b);
    case Type::kDouble: return ThreeWay(DoubleRank(a.real), DoubleRank(b.real));
    case Type::kUnknown:
    case Type::kText: return a.bytes().compare(b.bytes());
    case Type::kInterval: return ThreeWay(IntervalRank(a), IntervalRank(b));
    case Type::kJson: return CanonicalJson(a.bytes()).compare(CanonicalJson(b.bytes()));
    default: return ThreeWay(a.integer, b.integer);
  }
}

void AppendKey(Type type, const Value& value, SortOrder order, std::string* out) {
  if (value.is_null()) {
    out->push_back(order.nulls_first ? '\0' : '\xff');
    return;
  }
  size_t begin = out->size();
  switch (type) {
    case Type::kNumeric: AppendNumericKey(value, out); break;
    case Type::kDouble: AppendIntegerKey(DoubleRank(value.real), out); break;
    case Type::kUnknown:
    case Type::kText: AppendBytesKey(value.bytes(), out); break;
    case Type::kInterval:
      AppendIntegerKey(IntervalRank(value).first, out);
      AppendIntegerKey(IntervalRank(value).second, out);
      break;
    case Type::kJson: AppendBytesKey(CanonicalJson(value.bytes()), out); break;
    default: AppendIntegerKey(value.integer, out);
  }
  if (order.descending) InvertFrom(begin, out);
}

Value TakeKey(Type type, std::string_view* in, Arena& arena) {
  unsigned first = TakeKeyByte(in);
  if (first == 0 || first == 0xff) return {};
  switch (type) {
    case Type::kNumeric: SkipNumericKey(first, in); return Value::Integer(0);
    case Type::kDouble:
      return Value::Double(std::bit_cast<double>(FlipNegative(TakeIntegerKey(first, in))));
    case Type::kUnknown:
    case Type::kText:
    case Type::kJson: return TakeBytesKey(in, arena);
    case Type::kInterval:
      TakeIntegerKey(first, in);
      TakeIntegerKey(TakeKeyByte(in), in);
      return Value::Integer(0);
    default: return Value::Integer(TakeIntegerKey(first, in));
  }
}

}  // namespace kvd::sql
