// The rule by which an expired or superseded token renews only the earlier leases of its user.
// Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "proto/types/timestamp.h"

namespace kvd::etcd {

// Commands, queries and the record of a lease have it as one number.
struct LeaseCredential {
  uint32_t password = 0;  // changes whenever the password is set; 0: none is named
  // In seconds since the Unix epoch, as the login has set it. A certificate has no such end.
  uint32_t token_end_s = UINT32_MAX;

  uint64_t Encode() const { return (uint64_t{password} << 32) | token_end_s; }
  static LeaseCredential Decode(uint64_t number) {
    return {static_cast<uint32_t>(number >> 32), static_cast<uint32_t>(number)};
  }

  // Whether a lease is too late for this token. A superseded token names the password that has
  // replaced its own. Use extends a token at one store, so it can grant leases after its end: those
  // count as granted at that end.
  bool Excludes(LeaseCredential of_lease, Timestamp granted) const {
    if (password != 0 && password == of_lease.password) return true;
    return std::min(MillisOf(granted), uint64_t{of_lease.token_end_s} * 1000) >
           uint64_t{token_end_s} * 1000;
  }
};

}  // namespace kvd::etcd
