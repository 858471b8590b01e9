#include "mapreduce/dataflow/aggregate/number_key.h"

#include <algorithm>

#include "mapreduce/dataflow/aggregate/number.h"

namespace kvd::mapreduce {
namespace {

// No key that a job emits by chance begins so.
constexpr std::string_view kMark("\0kvd:number", 11);

enum Sign : char { kNegative = 1, kZero = 2, kPositive = 3 };

// sortable = sign (1 B) exponent (2 B) digits 0. A negative number has the complement of the bytes
// after the sign, and zero has only the sign.
void AppendSortable(const SignificantDigits& number, std::string* out) {
  out->push_back(number.digits.empty() ? kZero : number.negative ? kNegative : kPositive);
  if (number.digits.empty()) return;
  const size_t begin = out->size();
  auto exponent = static_cast<uint32_t>(number.exponent + 2 * kNumberDigitsMax);
  out->append({static_cast<char>(exponent >> 8), static_cast<char>(exponent)});
  out->append(number.digits).push_back('\0');
  for (size_t i = begin; number.negative && i < out->size(); ++i)
    (*out)[i] = static_cast<char>(~(*out)[i]);
}

size_t SortableSize(std::string_view in) {
  constexpr size_t kHead = 3;
  if (in.size() < kHead || in[0] == kZero) return std::min<size_t>(in.size(), 1);
  size_t end = in.find(in[0] == kNegative ? '\xff' : '\0', kHead);
  return end == in.npos ? in.size() : end + 1;
}

}  // namespace

// key = mark, sortable bytes, text: of equal numbers the texts decide.
absl::StatusOr<std::string> NumberKey(std::string_view text) {
  auto number = ParseNumber(text);
  if (!number.ok()) return number.status();
  std::string key(kMark);
  AppendSortable(SignificantDigits::Of(number->value()), &key);
  key.append(text);
  return key;
}

std::string_view ShownKey(std::string_view key) {
  if (key.substr(0, kMark.size()) != kMark) return key;
  std::string_view rest = key.substr(kMark.size());
  return rest.substr(SortableSize(rest));
}

}  // namespace kvd::mapreduce
