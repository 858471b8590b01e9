// The keys of etcd's locks and elections. The services Lock and Election, and the package
// `concurrency` of etcd's client, give each holder or waiter the key NAME/LEASE, with the ID of its
// lease in hexadecimal. Nothing else distinguishes such a key from an ordinary one. Pure.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string_view>

namespace kvd {

// The lease with which `key` would be a holder or waiter.
inline std::optional<int64_t> LeaseInEtcdLockKey(std::string_view key) {
  const size_t slash = key.rfind('/');
  if (slash == key.npos) return std::nullopt;
  std::string_view digits = key.substr(slash + 1);
  // Go writes a negative ID with a sign, and the stores write its two's complement.
  const bool negative = digits.starts_with('-');
  digits.remove_prefix(negative ? 1 : 0);
  if (digits.starts_with('0') || digits.find_first_not_of("0123456789abcdef") != digits.npos)
    return std::nullopt;
  uint64_t id = 0;
  if (std::from_chars(digits.data(), digits.data() + digits.size(), id, 16).ec != std::errc())
    return std::nullopt;
  return static_cast<int64_t>(negative ? 0 - id : id);
}

// `lease` is the key's lease in etcd's API; 0: it has none.
inline bool IsEtcdLockKey(std::string_view key, int64_t lease) {
  return lease != 0 && LeaseInEtcdLockKey(key) == lease;
}

}  // namespace kvd
