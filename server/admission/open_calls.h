// Divides the connections of an HTTP/1 port, on which each open call takes one. One thread; pure.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "proto/types/error.h"

namespace kvd::admission {

class OpenCalls {
 public:
  // The call is open until the pointer is destroyed, which must happen before this object is.
  using Call = std::shared_ptr<void>;

  explicit OpenCalls(size_t connections_max) : connections_max_(connections_max) {}

  // An owner may use half of the connections that the others leave. Its streams and its other calls
  // are counted separately, so that idle watches do not block the console. Busy beyond that.
  absl::StatusOr<Call> Open(const std::string& owner, bool stream) {
    constexpr size_t kShareMax = 128;
    auto entry = counts_.try_emplace({owner, stream}).first;
    size_t of_others = std::min(connections_max_, total_ - entry->second);
    size_t share = std::clamp<size_t>((connections_max_ - of_others) / 2, 1, kShareMax);
    if (entry->second >= share) {
      return BusyError(absl::StrCat("the limit of ", share, " open HTTP ",
                                    stream ? "streams" : "calls", " is reached for ", owner),
                       1000);
    }
    ++entry->second;
    ++total_;
    return Call(this, [entry](OpenCalls* calls) {
      --calls->total_;
      if (--entry->second == 0) calls->counts_.erase(entry);
    });
  }

 private:
  const size_t connections_max_;
  std::map<std::pair<std::string, bool>, size_t> counts_;
  size_t total_ = 0;
};

}  // namespace kvd::admission
