#include "mapreduce/dataflow/aggregate/number_codec.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "absl/numeric/int128.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "mapreduce/sql/values/numeric_digits.h"
#include "proto/foundation/encoding/codec.h"

namespace kvd::mapreduce {
namespace {

constexpr int kLimbDigits = 9;
constexpr int64_t kLimbUnit = 1'000'000'000;
// On each side of the decimal point. Sums of such numbers fit into a numeric value.
constexpr int64_t kSideLimbsMax = kNumberDigitsMax / kLimbDigits + 6;
static_assert(2 * (kSideLimbsMax + 3) * kLimbDigits < sql::kNumericDigitsMax);
// A varint that is longer than necessary, and so is not a narrow form.
constexpr std::string_view kWideMark("\x80\0", 2);

// The number in units of 1e-9, if it has a narrow form.
std::optional<__int128> NarrowUnits(const sql::Value& number) {
  constexpr int kWholeDigitsMax = 29;
  if (!number.has_bytes() && number.scale <= kLimbDigits)
    return __int128{number.integer} * sql::kPowersOfTen[kLimbDigits - number.scale];
  const SignificantDigits exact = SignificantDigits::Of(number);
  if (exact.last_place() < -kLimbDigits || exact.exponent > kWholeDigitsMax) return std::nullopt;
  __int128 units = 0;
  for (char c : exact.digits) units = units * 10 + (c - '0');
  for (int place = exact.last_place(); place > -kLimbDigits; --place) units *= 10;
  if (units >= __int128{1} << 125) return std::nullopt;
  return exact.negative ? -units : units;
}

void AppendNarrow(__int128 count, bool fraction, std::string* out) {
  auto magnitude = static_cast<unsigned __int128>(count < 0 ? ~count : count);
  unsigned __int128 bits = magnitude << 2 | (count < 0 ? 2U : 0U) | (fraction ? 1U : 0U);
  for (; bits >= 0x80; bits >>= 7) out->push_back(static_cast<char>(bits | 0x80));
  out->push_back(static_cast<char>(bits));
}

OwnedNumeric NumericOfBits(unsigned __int128 bits) {
  const int scale = (bits & 1) != 0 ? kLimbDigits : 0;
  const auto count = static_cast<__int128>((bits & 2) != 0 ? ~(bits >> 2) : bits >> 2);
  if (auto small = static_cast<int64_t>(count); small == count)
    return OwnedNumeric(sql::Value::Decimal(small, scale));
  const std::string digits = absl::StrFormat("%d", absl::int128(count < 0 ? -count : count));
  return SignificantDigits{count < 0, digits, static_cast<int>(digits.size()) - scale}.ToNumeric();
}

std::optional<OwnedNumeric> DecodeNarrow(std::string_view* in) {
  unsigned __int128 bits = 0;
  for (int shift = 0; shift < 128 && !in->empty(); shift += 7) {
    auto byte = static_cast<uint8_t>(in->front());
    in->remove_prefix(1);
    if ((shift == 126 && byte > 3) || (shift > 0 && byte == 0)) break;
    bits |= static_cast<unsigned __int128>(byte & 0x7f) << shift;
    if ((byte & 0x80) == 0) return NumericOfBits(bits);
  }
  return std::nullopt;
}

std::optional<OwnedNumeric> DecodeWide(std::string_view* in) {
  Reader reader(in->substr(kWideMark.size()));
  const uint8_t negative = reader.Byte();
  const int64_t power = reader.SignedVarint();
  const auto count = static_cast<int64_t>(reader.Count());
  if (!reader.ok() || negative > 1 || count == 0 || power < -kSideLimbsMax ||
      power > kSideLimbsMax - count)
    return std::nullopt;
  SignificantDigits number{negative != 0, "", static_cast<int>(power + count) * kLimbDigits};
  for (int64_t i = 0; i < count; ++i) {
    const uint32_t limb = reader.Fixed32();
    if (limb >= kLimbUnit || (limb == 0 && (i == 0 || i == count - 1))) return std::nullopt;
    number.digits.insert(0, absl::StrCat(absl::Dec(limb, absl::kZeroPad9)));
  }
  if (!reader.ok()) return std::nullopt;
  *in = reader.rest();
  return number.ToNumeric();
}

}  // namespace

bool HasNarrowForm(const sql::Value& number) { return NarrowUnits(number).has_value(); }

void EncodeNumber(const sql::Value& number, std::string* out) {
  if (!number.has_bytes() && number.scale == 0) return AppendNarrow(number.integer, false, out);
  const std::optional<__int128> units = NarrowUnits(number);
  if (!units) return EncodeWideNumber(number, out);
  const bool fraction = *units % kLimbUnit != 0;
  AppendNarrow(fraction ? *units : *units / kLimbUnit, fraction, out);
}

void EncodeWideNumber(const sql::Value& number, std::string* out) {
  const SignificantDigits exact = SignificantDigits::Of(number);
  const int offset = (exact.last_place() % kLimbDigits + kLimbDigits) % kLimbDigits;
  const size_t size = exact.digits.size();
  std::vector<uint32_t> limbs((size + offset + kLimbDigits - 1) / kLimbDigits);
  for (size_t i = 0; i < size; ++i) {
    const size_t place = i + offset;
    limbs[place / kLimbDigits] += static_cast<uint32_t>((exact.digits[size - 1 - i] - '0') *
                                                        sql::kPowersOfTen[place % kLimbDigits]);
  }
  out->append(kWideMark);
  Writer writer(out);
  writer.Byte(exact.negative ? 1 : 0);
  writer.SignedVarint((exact.last_place() - offset) / kLimbDigits);
  writer.Varint(limbs.size());
  for (uint32_t limb : limbs) writer.Fixed32(limb);
}

std::optional<OwnedNumeric> DecodeNumber(std::string_view* in) {
  return in->starts_with(kWideMark) ? DecodeWide(in) : DecodeNarrow(in);
}

}  // namespace kvd::mapreduce
