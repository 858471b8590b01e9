// Serves the operations on collections. Lives on the runner's loop.
#pragma once

#include "server/recipes/base/runner.h"

namespace kvd::served {

class Collections {
 public:
  explicit Collections(Runner* runner) : runner_(*runner) {}

  // Requires: the call is one of the operations on collections.
  void Execute(const CallPtr& call);

 private:
  Runner& runner_;
};

}  // namespace kvd::served
