// Page tokens of scans. The stores and all clients use one format, in URL-safe base64 without
// padding:
//
//   token = direction ('f' or 'r') last-key CRC-32C of both (4 B, big-endian)
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "proto/types/key_range.h"

namespace kvd {

// The token of the page that follows the row with this key.
std::string PageTokenAfter(std::string_view last_key, bool reverse);

// The keys of `range` that have the prefix and follow the token; either may be empty. If no key
// remains, the result's start equals its non-empty end. Returns INVALID_ARGUMENT if the range is
// inverted, or the token is malformed or belongs to another range or direction.
absl::StatusOr<KeyRange> NarrowScanRange(KeyRange range, std::string_view prefix,
                                         std::string_view page_token, bool reverse);

}  // namespace kvd
