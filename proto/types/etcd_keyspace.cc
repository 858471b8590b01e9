#include "proto/types/etcd_keyspace.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd {

std::string EtcdPrefixOf(std::string_view keyspace) {
  if (keyspace.empty() || keyspace == kDefaultKeyspace) return std::string(kEtcdPrefix);
  return std::string(kNamedEtcdPrefix).append(keyspace) + ':';
}

KeyRange EtcdRangeOf(std::string_view keyspace) {
  std::string prefix = EtcdPrefixOf(keyspace);
  return {prefix, PrefixEnd(prefix)};
}

const KeyRange& EtcdRegion() {
  static const KeyRange range{std::string(kNamedEtcdPrefix), EtcdRangeOf(kDefaultKeyspace).end};
  return range;
}

std::string_view KeyspaceOfKey(std::string_view key) {
  if (key.starts_with(kEtcdPrefix)) return kDefaultKeyspace;
  if (!key.starts_with(kNamedEtcdPrefix)) return {};
  key.remove_prefix(kNamedEtcdPrefix.size());
  std::string_view name = key.substr(0, key.find(':'));
  return name == key || name == kDefaultKeyspace ? std::string_view() : name;
}

std::string KeyspaceOfServerName(std::string_view server_name) {
  std::string name = absl::AsciiStrToLower(std::string(server_name));
  size_t dot = name.find('.');
  return dot != std::string::npos && name.find(".keyspace.") == dot ? name.substr(0, dot) : "";
}

absl::Status CheckKeyspaceName(std::string_view name) {
  auto allowed = [](unsigned char c) {
    return absl::ascii_islower(c) || absl::ascii_isdigit(c) || c == '-';
  };
  if (!name.empty() && name.size() <= kKeyspaceNameBytesMax && name.front() != '-' &&
      name.back() != '-' && std::all_of(name.begin(), name.end(), allowed))
    return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("keyspace name ", Printable(name),
                                                 " must have 1 to ", kKeyspaceNameBytesMax,
                                                 " lower-case letters, digits and inner hyphens"));
}

void KeyspaceSpec::Encode(Writer& w) const {
  w.Bytes(name);
  for (uint64_t number : {id, version, quota_bytes, uint64_t{port}, uint64_t{port_offset}})
    w.Varint(number);
  w.Byte(static_cast<uint8_t>((deleted ? 1 : 0) | static_cast<int>(compaction.unit) << 1));
  if (compaction.unit != KeyspaceCompaction::Unit::kStoreFlags) w.Varint(compaction.retained);
}

KeyspaceSpec KeyspaceSpec::Decode(Reader& r) {
  KeyspaceSpec spec{.name = std::string(r.Bytes()),
                    .id = r.Varint(),
                    .version = r.Varint(),
                    .quota_bytes = r.Varint(),
                    .port = static_cast<uint32_t>(r.Varint()),
                    .port_offset = static_cast<uint32_t>(r.Varint())};
  uint8_t flags = r.Byte();
  spec.deleted = (flags & 1) != 0;
  if (flags > 1) spec.compaction = {static_cast<KeyspaceCompaction::Unit>(flags >> 1), r.Varint()};
  return spec;
}

}  // namespace kvd
