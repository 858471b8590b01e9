// Which code a store can run, for spec.h: built-in functions by name and parameters, scripts by
// compiling them, native workers by starting them.
#pragma once

#include <utility>

#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/worker/host/guest_session.h"

namespace kvd::jobs {

// Thread-safe. Of Lua and native code Check blocks, for a worker process: milliseconds, and seconds
// if the code hangs. So it is not for loops.
class CodeCatalog final : public FunctionCatalog {
 public:
  explicit CodeCatalog(mapreduce::GuestHost guests) : guests_(std::move(guests)) {}

  absl::Status Check(Role role, const Code& code) const override;

 private:
  absl::Status CheckGuest(Role role, const Code& code) const;

  const mapreduce::GuestHost guests_;
};

}  // namespace kvd::jobs
