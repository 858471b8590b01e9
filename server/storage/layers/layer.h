// A layer is a committed part of a bulk change that is not stored as ordinary versions yet: sorted
// rows, or a range tombstone. This file defines its stored form. Pure.
//
//   block   = group | space 3 | token (8 B) | unprefixed version key of the last row at time 0
//   record  = group | space 4 | timestamp (8 B) | kind (1 B) | token (8 B)
//             -> expiry offset (signed varint), count (varint), { start (bytes), end (bytes) },
//                [writer (8 B)]
//   pin     = group | space 4  -> the timestamp just below the oldest layer (8 B)
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "proto/foundation/base/ids.h"
#include "proto/types/key_range.h"
#include "proto/types/timestamp.h"

namespace kvd::storage {

// At one timestamp a row takes precedence over the tombstone.
enum class LayerKind : uint8_t { kRows = 1, kTombstone = 2 };

struct LayerId {
  Timestamp at;  // of its versions
  LayerKind kind = LayerKind::kRows;
  Timestamp token;  // unique to the change in this group; the rows are staged under it

  auto operator<=>(const LayerId&) const = default;
};

struct Layer {
  LayerId id;
  // The keys to which the layer still applies: in order, disjoint, none empty.
  std::vector<KeyRange> ranges;
  // Added to the expiry of a row, it gives milliseconds on the group's expiry clock.
  int64_t expiry_offset_ms = 0;
  // The submission of the job that has written the rows; 0: a client has.
  Timestamp writer;

  bool operator==(const Layer&) const = default;
};

// The expiry of a row on the group's expiry clock; at least 1.
uint64_t ShiftExpiry(uint64_t expires_at_ms, int64_t offset_ms);
// The parts of `ranges` outside `removed`. Requires: `removed` is not empty.
std::vector<KeyRange> Subtract(const std::vector<KeyRange>& ranges, const KeyRange& removed);

std::string LayerKey(GroupId group, const LayerId& id);
std::string EncodeLayer(const Layer& layer);
// Empty if malformed.
std::optional<Layer> DecodeLayer(std::string_view engine_key, std::string_view value);
std::string LayerPinKey(GroupId group);

// The key of a block.
std::string BlockKey(GroupId group, Timestamp token, std::string_view last_key);
// The position among the blocks of `token` that corresponds to a position in the versions space.
// The first block at or after it is the first with a row at or after that position.
std::string BlockPosition(GroupId group, Timestamp token, std::string_view position);
// All blocks of `token`: [first, second).
std::pair<std::string, std::string> BlockBounds(GroupId group, Timestamp token);

bool IsBlockKey(std::string_view engine_key);
// Whether the pair is a block or a layer's record. Replicas differ in these.
bool IsLayerData(std::string_view engine_key);
// DATA_LOSS if the pair is a corrupt block or a malformed record of a layer.
absl::Status CheckLayerData(std::string_view engine_key, std::string_view value);

}  // namespace kvd::storage
