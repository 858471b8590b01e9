// Serves the operations on collections. Lives on the runner's loop.
#pragma once

#include "server/recipes/base/registry.h"
#include "server/recipes/collection/collection.h"

namespace kvd::served {

class Collections {
 public:
  explicit Collections(Runner* runner);

  // Requires: the call is one of the operations on collections.
  void Execute(const CallPtr& call);

 private:
  Runner& runner_;
  Registry<Collection> collections_;
};

}  // namespace kvd::served
