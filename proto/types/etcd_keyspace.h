// The keyspaces of etcd's API, and the location of their keys among kvd's. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/types/key_range.h"

namespace kvd {

// etcd's key "a" is kvd's key ".etcd:a" in the default keyspace, and ".etcd/NAME:a" in another one.
inline constexpr std::string_view kEtcdPrefix = ".etcd:";
inline constexpr std::string_view kNamedEtcdPrefix = ".etcd/";
inline constexpr char kDefaultKeyspace[] = "default";

inline constexpr size_t kKeyspacesMax = 1'000;
inline constexpr size_t kKeyspaceNameBytesMax = 63;
inline constexpr uint64_t kKeyspaceQuotaBytesMin = 1 << 20;

// An empty name also means the default keyspace.
std::string EtcdPrefixOf(std::string_view keyspace);
KeyRange EtcdRangeOf(std::string_view keyspace);
// The smallest range that contains every possible keyspace.
const KeyRange& EtcdRegion();
inline bool IsInEtcdRegion(std::string_view key) { return EtcdRegion().Contains(key); }

// The keyspace that a key's prefix names, whether or not it exists; empty for other keys.
std::string_view KeyspaceOfKey(std::string_view key);
// Requires: the key has a prefix that ends with a colon.
inline std::string_view WithoutEtcdPrefix(std::string_view key) {
  return key.substr(key.find(':') + 1);
}
// NAME for the TLS server name NAME.keyspace.DOMAIN; otherwise empty.
std::string KeyspaceOfServerName(std::string_view server_name);

// A name must be a DNS label, so that it can be part of a server name.
absl::Status CheckKeyspaceName(std::string_view name);

// The history that automatic compaction retains in one keyspace.
struct KeyspaceCompaction {
  enum class Unit : uint8_t { kStoreFlags = 0, kSeconds = 1, kRevisions = 2 };
  Unit unit = Unit::kStoreFlags;
  uint64_t retained = 0;  // 0: no automatic compaction

  // From a v1::EtcdCompaction.
  template <class Message>
  static KeyspaceCompaction Of(const Message& rule) {
    if (rule.has_seconds()) return {Unit::kSeconds, rule.seconds()};
    if (rule.has_revisions()) return {Unit::kRevisions, rule.revisions()};
    return {};
  }
  bool operator==(const KeyspaceCompaction&) const = default;
};

// The controller's definition of a keyspace. The initial values describe the default keyspace.
struct KeyspaceSpec {
  std::string name = kDefaultKeyspace;
  // Timestamps of the controller. The ID distinguishes keyspaces that reuse a name.
  uint64_t id = 0;
  uint64_t version = 0;
  uint64_t quota_bytes = 0;  // 0: unlimited
  // At most one of these two is not 0.
  uint32_t port = 0;
  uint32_t port_offset = 0;
  bool deleted = false;
  KeyspaceCompaction compaction = {};  // from cluster version 18 on

  bool named() const { return id != 0; }
  // Its port on a store that serves the default keyspace on `default_port`; 0: it has none.
  uint32_t PortFor(uint32_t default_port) const {
    return port_offset != 0 ? default_port + port_offset : port;
  }
  bool IsFull(uint64_t bytes) const { return quota_bytes != 0 && bytes >= quota_bytes; }

  void Encode(Writer& w) const;
  static KeyspaceSpec Decode(Reader& r);
  bool operator==(const KeyspaceSpec&) const = default;
};

// Cluster settings: the first requests a group for the default keyspace, the second names it.
inline constexpr std::string_view kEtcdKeyspaceSetting = "etcd-keyspace";
inline constexpr std::string_view kEtcdGroupSetting = "etcd-group";
// The label of a store that holds the URL at which it serves etcd's API.
inline constexpr std::string_view kEtcdUrlLabel = "etcd-url";
// gRPC metadata that selects the keyspace of a call.
inline constexpr char kKeyspaceMetadata[] = "kvd-etcd-keyspace";

// A revision above all that any keyspace can have reached at this Unix time, provided that it has
// made fewer than a million revisions a second since its last jump to such a revision.
constexpr int64_t RevisionAboveAllAt(uint64_t millis) {
  return static_cast<int64_t>(millis) * 1000;
}

}  // namespace kvd
