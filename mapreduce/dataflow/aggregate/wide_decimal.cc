#include "mapreduce/dataflow/aggregate/wide_decimal.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/codec.h"

namespace kvd::mapreduce {
namespace {

constexpr int kLimbDigits = 9;
constexpr int64_t kLimbUnit = 1'000'000'000;
constexpr int kDigitsShown = 40;
// Of a sum: those of its numbers, and what carries add.
constexpr int kLimbsMax = 2 * kNumberDigitsMax / kLimbDigits + 10;
// As a varint: a zero that could be shorter, which EncodeDecimal never gives.
constexpr char kWideMark[] = {'\x80', '\0'};

int FloorLimb(int power) {
  return power >= 0 ? power / kLimbDigits : -((-power + kLimbDigits - 1) / kLimbDigits);
}

}  // namespace

void WideDecimal::Put(int power, int64_t digit) {
  int limb = FloorLimb(power);
  for (int i = power - limb * kLimbDigits; i > 0; --i) digit *= 10;
  limbs_[static_cast<size_t>(limb - low_)] += digit;
}

WideDecimal::WideDecimal(const DecimalDigits& number) : negative_(number.negative) {
  if (number.digits.empty()) return;
  auto size = static_cast<int>(number.digits.size());
  low_ = FloorLimb(number.exponent - size);
  int limbs = FloorLimb(number.exponent - 1) - low_ + 1;
  limbs_.resize(static_cast<size_t>(limbs));
  int power = number.exponent;
  for (char c : number.digits) Put(--power, c - '0');
  Normalise();
}

WideDecimal::WideDecimal(Decimal value) : negative_(value < 0), low_(-1) {
  auto units =
      value < 0 ? -static_cast<unsigned __int128>(value) : static_cast<unsigned __int128>(value);
  for (; units != 0; units /= kLimbUnit) limbs_.push_back(static_cast<int64_t>(units % kLimbUnit));
  Normalise();
}

// Limbs may be negative, and up to twice the unit in magnitude.
void WideDecimal::Normalise() {
  auto carry = [this] {
    int64_t over = 0;
    for (int64_t& limb : limbs_) {
      limb += over;
      over = limb < 0 ? -((-limb + kLimbUnit - 1) / kLimbUnit) : limb / kLimbUnit;
      limb -= over * kLimbUnit;
    }
    return over;
  };
  int64_t over = carry();
  if (over < 0) {
    limbs_.push_back(over);
    for (int64_t& limb : limbs_) limb = -limb;
    negative_ = !negative_;
    over = carry();
  }
  if (over > 0) limbs_.push_back(over);
  while (!limbs_.empty() && limbs_.back() == 0) limbs_.pop_back();
  size_t zeros = 0;
  while (zeros < limbs_.size() && limbs_[zeros] == 0) ++zeros;
  limbs_.erase(limbs_.begin(), limbs_.begin() + static_cast<ptrdiff_t>(zeros));
  low_ = limbs_.empty() ? 0 : low_ + static_cast<int>(zeros);
  negative_ = negative_ && !limbs_.empty();
}

void WideDecimal::Add(const WideDecimal& other) {
  if (other.limbs_.empty()) return;
  if (limbs_.empty()) {
    *this = other;
    return;
  }
  if (other.low_ < low_) {
    limbs_.insert(limbs_.begin(), static_cast<size_t>(low_ - other.low_), 0);
    low_ = other.low_;
  }
  auto offset = static_cast<size_t>(other.low_ - low_);
  limbs_.resize(std::max(limbs_.size(), offset + other.limbs_.size()));
  int64_t sign = other.negative_ == negative_ ? 1 : -1;
  for (size_t i = 0; i < other.limbs_.size(); ++i) limbs_[offset + i] += sign * other.limbs_[i];
  Normalise();
}

std::strong_ordering WideDecimal::operator<=>(const WideDecimal& other) const {
  WideDecimal difference = other;
  difference.negative_ = !difference.negative_;
  difference.Add(*this);
  if (difference.limbs_.empty()) return std::strong_ordering::equal;
  return difference.negative_ ? std::strong_ordering::less : std::strong_ordering::greater;
}

std::optional<Decimal> WideDecimal::Narrow() const {
  constexpr Decimal kLimit = static_cast<Decimal>(1) << 125;
  // Five limbs of 1e-9 and more are beyond the limit.
  constexpr int kNarrowLimbsMax = 5;
  if (limbs_.empty()) return Decimal{0};
  int top = low_ + static_cast<int>(limbs_.size());
  if (low_ < -1 || top > kNarrowLimbsMax - 1) return std::nullopt;
  Decimal value = 0;
  for (int i = top - 1; i >= -1; --i) {
    if (value > kLimit / kLimbUnit) return std::nullopt;
    value = value * kLimbUnit + (i >= low_ ? limbs_[static_cast<size_t>(i - low_)] : 0);
  }
  if (value >= kLimit) return std::nullopt;
  return negative_ ? -value : value;
}

DecimalDigits WideDecimal::Digits() const {
  DecimalDigits number;
  if (limbs_.empty()) return number;
  number.negative = negative_;
  for (size_t i = limbs_.size(); i > 0; --i) {
    std::string limb = absl::StrCat(limbs_[i - 1]);
    number.digits.append(static_cast<size_t>(kLimbDigits) - limb.size(), '0').append(limb);
  }
  number.exponent = (low_ + static_cast<int>(limbs_.size())) * kLimbDigits;
  size_t zeros = number.digits.find_first_not_of('0');
  number.digits.erase(0, zeros);
  number.exponent -= static_cast<int>(zeros);
  number.digits.resize(number.digits.find_last_not_of('0') + 1);
  return number;
}

void WideDecimal::Append(std::string* out) const {
  DecimalDigits number = Digits();
  std::string& digits = number.digits;
  if (digits.size() > kDigitsShown) {
    WideDecimal rounded(DecimalDigits{false, digits.substr(0, kDigitsShown), number.exponent});
    if (digits[kDigitsShown] >= '5') {
      rounded.Add(WideDecimal(DecimalDigits{false, "1", number.exponent - kDigitsShown + 1}));
    }
    bool negative = number.negative;
    number = rounded.Digits();
    number.negative = negative;
  }
  if (number.negative) out->push_back('-');
  if (digits.empty()) return out->push_back('0');
  auto size = static_cast<int>(digits.size());
  int point = number.exponent;
  if (std::max(point, size) - std::min(point, 0) > kDigitsShown) {
    out->push_back(digits[0]);
    if (size > 1) out->append(".").append(digits, 1);
    absl::StrAppend(out, "e", point > 0 ? "+" : "", point - 1);
  } else if (point <= 0) {
    out->append("0.").append(static_cast<size_t>(-point), '0').append(digits);
  } else if (point >= size) {
    out->append(digits).append(static_cast<size_t>(point - size), '0');
  } else {
    out->append(digits, 0, static_cast<size_t>(point));
    out->append(".").append(digits, static_cast<size_t>(point));
  }
}

void WideDecimal::Encode(std::string* out) const {
  out->append(kWideMark, sizeof(kWideMark));
  Writer w(out);
  w.Byte(negative_ ? 1 : 0);
  w.SignedVarint(low_);
  w.Varint(limbs_.size());
  for (int64_t limb : limbs_) w.Fixed32(static_cast<uint32_t>(limb));
}

bool WideDecimal::IsEncoded(std::string_view in) {
  return in.substr(0, sizeof(kWideMark)) == std::string_view(kWideMark, sizeof(kWideMark));
}

bool WideDecimal::Decode(std::string_view* in) {
  if (!IsEncoded(*in)) return false;
  Reader r(in->substr(sizeof(kWideMark)));
  uint8_t negative = r.Byte();
  int64_t low = r.SignedVarint();
  uint64_t count = r.Count();
  bool fits =
      negative <= 1 && low >= -kLimbsMax && low <= kLimbsMax && count > 0 && count <= kLimbsMax;
  if (!r.ok() || !fits) return false;
  negative_ = negative != 0;
  low_ = static_cast<int>(low);
  limbs_.clear();
  for (; count > 0; --count) limbs_.push_back(r.Fixed32());
  *in = r.rest();
  return r.ok() && limbs_.front() != 0 && limbs_.back() != 0 &&
         std::all_of(limbs_.begin(), limbs_.end(), [](int64_t limb) { return limb < kLimbUnit; });
}

std::strong_ordering ExactNumber::operator<=>(const ExactNumber& other) const {
  if (wide == nullptr && other.wide == nullptr) return narrow <=> other.narrow;
  WideDecimal left = wide == nullptr ? WideDecimal(narrow) : *wide;
  return left <=> (other.wide == nullptr ? WideDecimal(other.narrow) : *other.wide);
}

absl::StatusOr<ExactNumber> ParseNumber(std::string_view text) {
  auto narrow = ParseDecimal(text);
  if (narrow.ok()) return ExactNumber{*narrow, nullptr};
  auto digits = ParseDigits(text);
  if (!digits.ok()) return digits.status();
  WideDecimal wide(*digits);
  if (auto fits = wide.Narrow()) return ExactNumber{*fits, nullptr};
  return ExactNumber{0, std::make_shared<const WideDecimal>(std::move(wide))};
}

void AppendNumber(const ExactNumber& number, std::string* out) {
  number.wide == nullptr ? AppendDecimal(number.narrow, out) : number.wide->Append(out);
}

void EncodeNumber(const ExactNumber& number, std::string* out) {
  number.wide == nullptr ? EncodeDecimal(number.narrow, out) : number.wide->Encode(out);
}

bool DecodeNumber(std::string_view* in, ExactNumber* number) {
  if (!WideDecimal::IsEncoded(*in)) return DecodeDecimal(in, &number->narrow);
  WideDecimal wide;
  if (!wide.Decode(in)) return false;
  number->wide = std::make_shared<const WideDecimal>(std::move(wide));
  return true;
}

}  // namespace kvd::mapreduce
