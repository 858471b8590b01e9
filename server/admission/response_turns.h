// Limits the large responses that the HTTP port converts and sends for each owner at a time. The
// others stay in their owner's working memory, whose further requests then wait. One thread; pure.
#pragma once

#include <deque>
#include <map>
#include <string>
#include <utility>

#include "proto/foundation/base/check.h"
#include "proto/foundation/runtime/loop.h"

namespace kvd::admission {

class ResponseTurns {
 public:
  static constexpr size_t kBytesMax = 16 << 20;

  // Calls `start` once the response fits, or is the owner's only one. `start` must not call End.
  void Await(const std::string& owner, size_t bytes, Task start) {
    owners_[owner].waiting.emplace_back(bytes, std::move(start));
    End(owner, 0);
  }

  // Once for each response that was started.
  void End(const std::string& owner, size_t bytes) {
    auto& [started, waiting] = owners_.at(owner);
    KVD_CHECK(started >= bytes);
    started -= bytes;
    while (!waiting.empty() && (started == 0 || started + waiting.front().first <= kBytesMax)) {
      started += waiting.front().first;
      waiting.front().second();
      waiting.pop_front();
    }
    if (started == 0) owners_.erase(owner);
  }

 private:
  struct Responses {
    size_t started_bytes = 0;
    std::deque<std::pair<size_t, Task>> waiting;
  };

  std::map<std::string, Responses> owners_;
};

}  // namespace kvd::admission
