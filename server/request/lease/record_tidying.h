// Deletes records of keys that were put with a lease, and have been deleted or written again since:
// a lease may last for years. Works while leases are kept alive. Lives on its keeper's loop.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "proto/foundation/runtime/lifetime.h"
#include "proto/foundation/runtime/loop.h"
#include "server/request/lease/attached_keys.h"

namespace kvd::lease {

class RecordTidying {
 public:
  // The loop outlives it. `in_office` gives what executes requests for as long as the keeper has
  // the leases.
  RecordTidying(Loop* loop, std::function<Execute()> in_office)
      : loop_(loop), in_office_(std::move(in_office)) {}

  // Looks at some more records in a while, unless it is about to.
  void Continue();

 private:
  void LookAfter(Duration pause);
  void Look();
  void Delete(const Execute& execute, const AttachedKeys& found);

  Loop* const loop_;
  const std::function<Execute()> in_office_;
  std::string next_;  // the record where it goes on; empty: the first
  bool busy_ = false;
  std::unique_ptr<Timer> timer_;
  Lifetime lifetime_;
};

}  // namespace kvd::lease
