// The keys of ordered puts: docs/internals/ordered-keys.md. Pure.
//
//   key = prefix timestamp (16 hexadecimal digits) nonce (12) position (4)
//
// Until its commit, a put is routed and locked by its placeholder: the key with the highest
// timestamp.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "proto/types/key_range.h"
#include "proto/types/timestamp.h"

namespace kvd::shard {

inline constexpr size_t kOrderedSuffixBytes = 32;

std::string OrderedPlaceholder(std::string_view prefix, uint64_t nonce, uint16_t position);
bool IsOrderedPlaceholder(std::string_view key);
// The placeholder from which the key may have been completed; empty if there is none.
std::string PlaceholderOf(std::string_view key);
// The key of a put that commits at `at`.
std::string CompleteOrderedKey(std::string_view placeholder, Timestamp at);
// The keys of all puts with the placeholder's prefix that commit at `from` or later.
KeyRange OrderedKeysFrom(std::string_view placeholder, Timestamp from);

}  // namespace kvd::shard
