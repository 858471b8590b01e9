// If-Match and If-None-Match (RFC 9110, 13.1). A key's entity tag is its version; version 0 stands
// for a missing key. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "server/http/http_message.h"

namespace kvd::console {

std::string EntityTagOf(uint64_t version);

struct EntityTags {
  bool any = false;  // "*"
  // Omits the tags that cannot match.
  std::vector<uint64_t> versions;

  bool Contains(uint64_t version) const;
};

struct Preconditions {
  // INVALID_ARGUMENT if a field is malformed.
  static absl::StatusOr<Preconditions> Parse(const service::HttpFields& fields);

  bool empty() const { return !match && !none_match; }
  bool MatchHolds(uint64_t version) const { return !match || match->Contains(version); }
  bool Hold(uint64_t version) const {
    return MatchHolds(version) && !(none_match && none_match->Contains(version));
  }

  std::optional<EntityTags> match;
  std::optional<EntityTags> none_match;
};

}  // namespace kvd::console
