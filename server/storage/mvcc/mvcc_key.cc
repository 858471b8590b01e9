#include "server/storage/mvcc/mvcc_key.h"

#include <endian.h>

#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/codec.h"
#include "server/storage/engine/overwrite.h"

namespace kvd::storage {
namespace {

void AppendEscaped(std::string* out, std::string_view user_key) {
  for (size_t zero; (zero = user_key.find('\0')) != user_key.npos; user_key.remove_prefix(zero + 1))
    out->append(user_key.substr(0, zero + 1)).push_back('\xff');
  out->append(user_key);
  out->push_back('\0');
  out->push_back('\x01');
}

// Long enough for a key's end and a timestamp, and of this space.
bool IsKeyOf(Space space, std::string_view engine_key) {
  return engine_key.size() >= kSpacePrefixBytes + 2 + kTimestampBytes &&
         static_cast<uint8_t>(engine_key[kSpacePrefixBytes - 1]) == static_cast<uint8_t>(space);
}

bool Unescape(std::string_view engine_key, std::string* out) {
  std::string_view escaped = PrefixOf(engine_key).substr(kSpacePrefixBytes);
  // Most keys have no zero byte.
  if (escaped.find('\0') == escaped.size() - 2) {
    Overwrite(escaped.substr(0, escaped.size() - 2), out);
    return escaped.back() == '\x01';
  }
  out->clear();
  for (size_t zero; (zero = escaped.find('\0')) != escaped.npos; escaped.remove_prefix(zero + 2)) {
    out->append(escaped.substr(0, zero));
    if (zero + 2 >= escaped.size()) return escaped.back() == '\x01';
    if (escaped[zero + 1] != '\xff') return false;
    out->push_back('\0');
  }
  return false;
}

// The spaces of versions and of staged rows are laid out alike.
std::string Staged(std::string version_key) {
  version_key[kSpacePrefixBytes - 1] = static_cast<char>(Space::kStaged);
  return version_key;
}

}  // namespace

std::string SpacePrefix(GroupId group, Space space) {
  KVD_CHECK(group.value() <= kGroupIdMax);
  std::string out;
  Writer writer(&out);
  writer.Fixed32(static_cast<uint32_t>(group.value()));
  writer.Byte(static_cast<uint8_t>(space));
  return out;
}

std::pair<std::string, std::string> GroupBounds(GroupId group) {
  std::string begin = SpacePrefix(group, Space::kVersions).substr(0, 4);
  return {begin, PrefixEnd(begin)};
}

std::string MetaKey(GroupId group, std::string_view name) {
  return SpacePrefix(group, Space::kMeta).append(name);
}

std::string VersionsPrefix(GroupId group, std::string_view user_key) {
  std::string out = SpacePrefix(group, Space::kVersions);
  out.reserve(out.size() + user_key.size() + 2 + kTimestampBytes);
  AppendEscaped(&out, user_key);
  return out;
}

void AppendTimestamp(std::string* prefix, Timestamp timestamp) {
  Writer(prefix).Fixed64(~timestamp.value());
}

std::string VersionKey(GroupId group, std::string_view user_key, Timestamp timestamp) {
  std::string out;
  out.reserve(kSpacePrefixBytes + user_key.size() + 2 + kTimestampBytes);
  AssignVersionKey(group, user_key, timestamp, &out);
  return out;
}

[[gnu::flatten]] void AssignVersionKey(GroupId group, std::string_view user_key,
                                       Timestamp timestamp, std::string* out) {
  KVD_CHECK(group.value() <= kGroupIdMax);
  out->clear();
  out->reserve(kSpacePrefixBytes + user_key.size() + 2 + kTimestampBytes);
  Writer writer(out);
  writer.Fixed32(static_cast<uint32_t>(group.value()));
  writer.Byte(static_cast<uint8_t>(Space::kVersions));
  AppendEscaped(out, user_key);
  AppendTimestamp(out, timestamp);
}

std::pair<std::string, std::string> VersionBounds(GroupId group, const KeyRange& range) {
  std::string begin = VersionsPrefix(group, range.start);
  std::string end = range.end.empty() ? PrefixEnd(SpacePrefix(group, Space::kVersions))
                                      : VersionsPrefix(group, range.end);
  return {std::move(begin), std::move(end)};
}

Timestamp TimestampOf(std::string_view version_key) {
  uint64_t big_endian = 0;
  version_key.copy(reinterpret_cast<char*>(&big_endian), kTimestampBytes,
                   version_key.size() - kTimestampBytes);
  return Timestamp(~be64toh(big_endian));
}

bool IsVersionKey(std::string_view engine_key) { return IsKeyOf(Space::kVersions, engine_key); }
bool IsStagedKey(std::string_view engine_key) { return IsKeyOf(Space::kStaged, engine_key); }

GroupId GroupOf(std::string_view engine_key) { return GroupId(Reader(engine_key).Fixed32()); }

bool AssignUserKey(std::string_view version_key, std::string* out) {
  return IsVersionKey(version_key) && Unescape(version_key, out);
}

std::optional<std::string> UserKeyOf(std::string_view version_key) {
  std::string key;
  if (!AssignUserKey(version_key, &key)) return std::nullopt;
  return key;
}

std::optional<std::string> StagedUserKeyOf(std::string_view staged_key) {
  std::string key;
  if (!IsStagedKey(staged_key) || !Unescape(staged_key, &key)) return std::nullopt;
  return key;
}

std::string StagedKey(GroupId group, std::string_view user_key, Timestamp token) {
  return Staged(VersionKey(group, user_key, token));
}

std::pair<std::string, std::string> StagedBounds(GroupId group, const KeyRange& range) {
  std::string end = range.end.empty() ? PrefixEnd(SpacePrefix(group, Space::kStaged))
                                      : Staged(VersionsPrefix(group, range.end));
  return {Staged(VersionsPrefix(group, range.start)), std::move(end)};
}

}  // namespace kvd::storage
