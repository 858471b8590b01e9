// Finds the groups whose requests this loop has kept refusing, for the health check. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "proto/foundation/base/ids.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::service {

class RefusalStreaks {
 public:
  // A streak ends after this time without a refusal. A held request is refused after two seconds.
  static constexpr Duration kGapMax = std::chrono::seconds(5);
  // Elections and ordinary commits cause shorter streaks.
  static constexpr Duration kLengthMin = std::chrono::seconds(10);

  struct Streak {
    GroupId group;
    MonotonicTime first;
    MonotonicTime last;
    uint64_t refusals = 0;
    std::string key;    // of a recent request
    std::string cause;  // its error
  };

  // Ignores redirects, and errors that the request itself has caused.
  void Note(MonotonicTime now, GroupId group, std::string_view key, const absl::Status& status);
  std::vector<Streak> Lasting(MonotonicTime now) const;

 private:
  std::map<GroupId, Streak> streaks_;
};

}  // namespace kvd::service
