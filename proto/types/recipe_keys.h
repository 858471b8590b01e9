// The keys of locks, elections, barriers and queues (client/include/kvd/recipes.h). Pure.
//
//   name '#'         the last number that was issued, in decimal
//   name '/' number  a holder or waiter: its kind (1 B) and its owner. In a queue: a work item
//   name '!' number  the claim of a work item
//   name '!'         the number of the last party that has passed a barrier
//   name "!."        marks the name as that of a queue
//   name "!#" number the attempts of a work item, in decimal, followed by '!' once it is taken
//   name "/@" number a delayed work item: its attempts, ':' and its value. The number is the Unix
//                    time in microseconds at which it is due
//
// A number has exactly 16 digits. So each key belongs to one name, although the keys of `a/b` lie
// among those of `a`.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kvd::recipes {

inline constexpr size_t kNumberDigits = 16;
inline constexpr uint64_t kNumberMax = 9'999'999'999'999'999;

// Kinds of holders and waiters.
inline constexpr char kExclusive = 'x';
inline constexpr char kShared = 's';
inline constexpr char kParty = 'p';

inline std::string CounterOf(std::string_view name) { return std::string(name) + '#'; }

inline std::string QueueMarkOf(std::string_view name) { return std::string(name) + "!."; }

// `configured` is empty for the default.
inline std::string DeadLetterOf(const std::string& queue, const std::string& configured) {
  return configured.empty() ? queue + "/dead" : configured;
}

// Keys sort by number. Requires: number <= kNumberMax.
inline std::string NumberedKey(std::string_view prefix, uint64_t number) {
  std::string digits = std::to_string(number);
  return std::string(prefix)
      .append(kNumberDigits - std::min(kNumberDigits, digits.size()), '0')
      .append(digits);
}

// The number, if the key is a NumberedKey of exactly this prefix.
inline std::optional<uint64_t> NumberIn(std::string_view prefix, std::string_view key) {
  if (key.size() != prefix.size() + kNumberDigits || !key.starts_with(prefix)) return std::nullopt;
  uint64_t number = 0;
  for (char digit : key.substr(prefix.size())) {
    if (digit < '0' || digit > '9') return std::nullopt;
    number = number * 10 + static_cast<uint64_t>(digit - '0');
  }
  return number;
}

// The name, if key and value have the form of a holder or waiter.
inline std::optional<std::string_view> NameOfPlace(std::string_view key, std::string_view value) {
  if (key.size() <= kNumberDigits || value.empty()) return std::nullopt;
  std::string_view prefix = key.substr(0, key.size() - kNumberDigits);
  bool known_kind = value[0] == kExclusive || value[0] == kShared || value[0] == kParty;
  if (!known_kind || !prefix.ends_with('/') || !NumberIn(prefix, key)) return std::nullopt;
  return prefix.substr(0, prefix.size() - 1);
}

// The name, if the key has the form of a counter, or of a queue's mark, claim or attempts. Most
// operations on that name use several of these keys.
inline std::optional<std::string_view> NameOfSharedKey(std::string_view key) {
  const size_t digits = key.size() - std::min(key.size(), kNumberDigits);
  const bool numbered = NumberIn(key.substr(0, digits), key).has_value();
  const std::string_view stem = numbered ? key.substr(0, digits) : key;
  for (std::string_view suffix : {numbered ? "!#" : "!.", numbered ? "!" : "#"}) {
    if (stem.ends_with(suffix)) return stem.substr(0, stem.size() - suffix.size());
  }
  return std::nullopt;
}

// The key of the work item, if `key` has the form of a claim.
inline std::optional<std::string> ItemOfClaim(std::string_view key) {
  if (key.size() <= kNumberDigits) return std::nullopt;
  std::string_view prefix = key.substr(0, key.size() - kNumberDigits);
  if (!prefix.ends_with('!') || !NumberIn(prefix, key)) return std::nullopt;
  std::string item(key);
  item[prefix.size() - 1] = '/';
  return item;
}

}  // namespace kvd::recipes
