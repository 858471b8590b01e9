#include "server/storage/layers/layer.h"

#include <algorithm>

#include "proto/foundation/encoding/codec.h"
#include "proto/types/row_block.h"
#include "proto/types/table_descriptor.h"
#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::storage {
namespace {

bool IsInSpace(std::string_view engine_key, Space space) {
  return engine_key.size() >= kSpacePrefixBytes &&
         static_cast<Space>(engine_key[kSpacePrefixBytes - 1]) == space;
}

std::string BlockPrefix(GroupId group, Timestamp token) {
  std::string prefix = SpacePrefix(group, Space::kBlocks);
  Writer(&prefix).Fixed64(token.value());
  return prefix;
}

}  // namespace

uint64_t ShiftExpiry(uint64_t expires_at_ms, int64_t offset_ms) {
  return static_cast<uint64_t>(
      std::max<int64_t>(static_cast<int64_t>(expires_at_ms) + offset_ms, 1));
}

std::vector<KeyRange> Subtract(const std::vector<KeyRange>& ranges, const KeyRange& removed) {
  std::vector<KeyRange> left;
  for (const KeyRange& range : ranges) {
    for (KeyRange& part : Without(range, removed)) left.push_back(std::move(part));
  }
  return left;
}

std::string LayerKey(GroupId group, const LayerId& id) {
  std::string key = SpacePrefix(group, Space::kLayers);
  Writer w(&key);
  w.Fixed64(id.at.value());
  w.Byte(static_cast<uint8_t>(id.kind));
  w.Fixed64(id.token.value());
  return key;
}

std::string EncodeLayer(const Layer& layer) {
  std::string value;
  Writer w(&value);
  w.SignedVarint(layer.expiry_offset_ms);
  w.Varint(layer.ranges.size());
  for (const KeyRange& range : layer.ranges) {
    w.Bytes(range.start);
    w.Bytes(range.end);
  }
  if (layer.writer) w.Fixed64(layer.writer.value());
  return value;
}

std::optional<Layer> DecodeLayer(std::string_view engine_key, std::string_view value) {
  if (!IsInSpace(engine_key, Space::kLayers)) return std::nullopt;
  Layer layer;
  Reader key(engine_key.substr(kSpacePrefixBytes));
  layer.id.at = Timestamp(key.Fixed64());
  layer.id.kind = static_cast<LayerKind>(key.Byte());
  layer.id.token = Timestamp(key.Fixed64());
  Reader r(value);
  layer.expiry_offset_ms = r.SignedVarint();
  for (uint64_t left = r.Count(); left > 0 && r.ok(); --left) {
    KeyRange range;
    range.start = r.Bytes();
    range.end = r.Bytes();
    const KeyRange* before = layer.ranges.empty() ? nullptr : &layer.ranges.back();
    if (range.Empty() || (before != nullptr && (before->end.empty() || before->end > range.start)))
      return std::nullopt;
    layer.ranges.push_back(std::move(range));
  }
  if (!r.Done()) layer.writer = Timestamp(r.Fixed64());
  bool known = layer.id.kind == LayerKind::kRows || layer.id.kind == LayerKind::kTombstone;
  if (!key.Done() || !r.Done() || !known || !layer.id.at || layer.ranges.empty())
    return std::nullopt;
  return layer;
}

std::string LayerPinKey(GroupId group) { return SpacePrefix(group, Space::kLayers); }

std::string BlockKey(GroupId group, Timestamp token, std::string_view last_key) {
  return BlockPosition(group, token, VersionKey(group, last_key, Timestamp()));
}

std::string BlockPosition(GroupId group, Timestamp token, std::string_view position) {
  std::string versions = SpacePrefix(group, Space::kVersions);
  std::string prefix = BlockPrefix(group, token);
  if (position.starts_with(versions)) return prefix.append(position.substr(versions.size()));
  return position < versions ? prefix : PrefixEnd(prefix);
}

std::pair<std::string, std::string> BlockBounds(GroupId group, Timestamp token) {
  std::string prefix = BlockPrefix(group, token);
  return {prefix, PrefixEnd(prefix)};
}

bool IsBlockKey(std::string_view engine_key) { return IsInSpace(engine_key, Space::kBlocks); }

bool IsLayerData(std::string_view engine_key) {
  return IsBlockKey(engine_key) || IsInSpace(engine_key, Space::kLayers);
}

absl::Status CheckLayerData(std::string_view engine_key, std::string_view value) {
  if (IsBlockKey(engine_key) && engine_key.size() > kSpacePrefixBytes &&
      !RowBlockReader().Open(value).ok())
    return absl::DataLossError("a stored block of rows does not match its checksum");
  bool record = IsInSpace(engine_key, Space::kLayers) && engine_key.size() > kSpacePrefixBytes;
  if (record && !DecodeLayer(engine_key, value))
    return absl::DataLossError("the record of a layer is malformed");
  return absl::OkStatus();
}

}  // namespace kvd::storage
