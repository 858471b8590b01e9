// Where a store can be reached, as flags, clients and messages have it: HOST:PORT. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"

namespace kvd {

struct HostPort {
  std::string host;  // a name or an IP address; an IPv6 address in canonical form, without brackets
  uint16_t port = 0;

  // HOST:PORT, an IPv6 address in brackets.
  std::string ToString() const;
  // 0.0.0.0 or ::, which stand for every address of a machine: others can't connect to them.
  bool IsAnyAddress() const;

  friend bool operator==(const HostPort&, const HostPort&) = default;
};

// INVALID_ARGUMENT says why `text` is no HOST:PORT, and begins with `text`. The host is not looked
// up: a name may have an address later.
absl::StatusOr<HostPort> ParseHostPort(const std::string& text);

}  // namespace kvd
