#include "server/group/state/ordered_key.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::shard {
namespace {

constexpr size_t kTimestampDigits = 16;
// In the year 2109. All keys of a prefix thus continue with '0', and shard boundaries at other
// characters do not divide them.
constexpr uint64_t kPlaceholderTimestamp = (uint64_t{1} << 60) - 1;

}  // namespace

std::string OrderedPlaceholder(std::string_view prefix, uint64_t nonce, uint16_t position) {
  return absl::StrCat(ToAbsl(prefix), absl::Hex(kPlaceholderTimestamp, absl::kZeroPad16),
                      absl::Hex(nonce << 16 | position, absl::kZeroPad16));
}

bool IsOrderedPlaceholder(std::string_view key) {
  return !key.empty() && key == PlaceholderOf(key);
}

std::string PlaceholderOf(std::string_view key) {
  if (key.size() <= kOrderedSuffixBytes || key[key.size() - kOrderedSuffixBytes] != '0') return "";
  return CompleteOrderedKey(key, kTimestampMax);
}

std::string CompleteOrderedKey(std::string_view placeholder, Timestamp at) {
  KVD_CHECK(placeholder.size() > kOrderedSuffixBytes);
  const size_t prefix_bytes = placeholder.size() - kOrderedSuffixBytes;
  return absl::StrCat(ToAbsl(placeholder.substr(0, prefix_bytes)),
                      absl::Hex(std::min(at.value(), kPlaceholderTimestamp), absl::kZeroPad16),
                      ToAbsl(placeholder.substr(prefix_bytes + kTimestampDigits)));
}

KeyRange OrderedKeysFrom(std::string_view placeholder, Timestamp from) {
  const std::string first = CompleteOrderedKey(placeholder, from);
  const size_t prefix_bytes = first.size() - kOrderedSuffixBytes;
  return {first.substr(0, prefix_bytes + kTimestampDigits), first.substr(0, prefix_bytes) + '1'};
}

}  // namespace kvd::shard
