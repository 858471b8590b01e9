// Where the keys of etcd's API lie among kvd's. Pure.
#pragma once

#include <string>
#include <string_view>

#include "proto/types/key_range.h"

namespace kvd {

// etcd's key "a" is kvd's key ".etcd:a".
inline constexpr std::string_view kEtcdPrefix = ".etcd:";

inline const KeyRange& EtcdRange() {
  static const KeyRange range{std::string(kEtcdPrefix), PrefixEnd(std::string(kEtcdPrefix))};
  return range;
}

inline bool IsEtcdKey(std::string_view key) { return key.starts_with(kEtcdPrefix); }

// Settings of the cluster: the first asks for the keyspace's group, the second names it.
inline constexpr std::string_view kEtcdKeyspaceSetting = "etcd-keyspace";
inline constexpr std::string_view kEtcdGroupSetting = "etcd-group";
// The label of a store that holds the URL at which it serves etcd's API.
inline constexpr std::string_view kEtcdUrlLabel = "etcd-url";

}  // namespace kvd
