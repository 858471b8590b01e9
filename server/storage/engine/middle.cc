#include "server/storage/engine/middle.h"

#include <algorithm>

namespace kvd::storage {
namespace {

// The bytes at `at` and behind as a number; what is not there counts as 0.
uint64_t NumberAt(std::string_view key, size_t at) {
  uint64_t n = 0;
  for (size_t i = 0; i < 7; ++i)
    n = n << 8 | (at + i < key.size() ? static_cast<uint8_t>(key[at + i]) : 0);
  return n;
}

// About half way between two keys, low < high.
std::string Between(const std::string& low, const std::string& high) {
  size_t common = 0;
  while (common < low.size() && common < high.size() && low[common] == high[common]) ++common;
  uint64_t a = NumberAt(low, common);
  uint64_t b = NumberAt(high, common);
  uint64_t middle = a + (b - a) / 2;
  std::string out = low.substr(0, common);
  if (common > low.size()) out.resize(common, '\0');
  for (int i = 6; i >= 0; --i) out.push_back(static_cast<char>(middle >> (8 * i) & 0xff));
  return out;
}

// Brings both nearer to where `bytes` are before a key, in halves of what lies between: in keys if
// not in bytes. False: it could go on.
bool Narrow(const Engine& engine, const std::string& lower, uint64_t bytes, std::string* low,
            std::string* high) {
  constexpr int kStepsMax = 48;
  for (int step = 0; step < kStepsMax; ++step) {
    std::string middle = Between(*low, *high);
    if (middle <= *low || middle >= *high) return true;
    uint64_t before = engine.ApproximateBytes(lower, middle);
    bool near = before > bytes - bytes / 8 && before < bytes + bytes / 8;
    (near || before < bytes ? *low : *high) = std::move(middle);
    if (near) return true;
  }
  return false;
}

}  // namespace

absl::StatusOr<std::string> MiddleKey(const Engine& engine, const std::string& lower,
                                      const std::string& upper) {
  uint64_t half = engine.ApproximateBytes(lower, upper) / 2;
  if (half == 0) return "";
  return KeyBehind(engine, lower, upper, half);
}

absl::StatusOr<std::string> KeyBehind(const Engine& engine, const std::string& lower,
                                      const std::string& upper, uint64_t bytes) {
  auto it = engine.SeekFirst({.lower = lower, .upper = upper, .fill_cache = false});
  if (!it->Valid()) return it->status().ok() ? absl::StatusOr<std::string>("") : it->status();
  std::string first(it->key());
  it->SeekForPrev(upper);
  if (!it->Valid()) return it->status().ok() ? absl::StatusOr<std::string>("") : it->status();
  std::string low = first;
  std::string high(it->key());
  constexpr int kRoundsMax = 16;
  for (int round = 0; round < kRoundsMax && low < high; ++round) {
    if (Narrow(engine, lower, bytes, &low, &high)) break;
    // What keys between them have in common is passed at once.
    it->Seek(low);
    if (!it->Valid() || it->key() >= high) break;
    low = it->key();
    it->SeekForPrev(high);
    if (it->Valid()) high = it->key();
  }
  it->Seek(low);
  if (it->Valid() && it->key() > first) return std::string(it->key());
  return it->status().ok() ? absl::StatusOr<std::string>("") : it->status();
}

}  // namespace kvd::storage
