// The division of a capacity among its users. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

namespace kvd {

// One owner may hold three quarters of the capacity that the other owners leave, so some of it
// always remains for the next one.
inline uint64_t ShareOf(uint64_t capacity, uint64_t of_others) {
  return (capacity - std::min(capacity, of_others)) * 3 / 4;
}

// The limit on one owner's leases: its share, but at least 100 and at most `most`.
inline uint64_t LeaseShareOf(uint64_t capacity, uint64_t of_others, uint64_t most) {
  return std::clamp<uint64_t>(ShareOf(capacity, of_others), 100, most);
}

// The objects of one kind that one owner holds.
struct Holding {
  std::string holder;     // "user:NAME", "keyspace:NAME", "host:IP" or "anonymous"
  std::string_view kind;  // the name of the limit; a literal
  uint64_t count = 0;
  uint64_t limit = 0;

  // The message of a refusal.
  std::string LimitText() const {
    return holder + " has reached its limit on " + std::string(kind) + ", which is " +
           std::to_string(limit) + " (see kvctl top)";
  }
};

inline std::string HolderOfUser(const std::string& name) {
  return name.empty() ? "anonymous" : "user:" + name;
}

}  // namespace kvd
