// The end of one lease: a write that deletes its record, and the keys that are still as they were
// put with it. They go at one instant, unless there are more than 100: then the others follow.
#pragma once

#include <functional>
#include <memory>

#include "server/request/lease/attached_keys.h"

namespace kvd::lease {

class LeaseEnding : public std::enable_shared_from_this<LeaseEnding> {
 public:
  // Calls back once, with an error if something may be left: then it can be done again.
  LeaseEnding(uint64_t lease, Execute execute, std::function<void(const absl::Status&)> done)
      : lease_(lease), execute_(std::move(execute)), done_(std::move(done)) {}

  void Start();

 private:
  void Delete(const AttachedKeys& attached);

  const uint64_t lease_;
  bool begun_ = false;  // the lease's own record is gone
  const Execute execute_;
  const std::function<void(const absl::Status&)> done_;
};

}  // namespace kvd::lease
