// Makes all of a cluster's stores known to who was given some of them. Thread-safe.
#pragma once

#include "client/lib/connection/any_store.h"

namespace kvd::client {

class StoreFinder {
 public:
  // `stores` outlives it. `cluster`: any other one is refused; 0: whichever answers.
  StoreFinder(AnyStore* stores, uint64_t cluster) : stores_(stores), cluster_(cluster) {}
  // Asks one of them, if that is some time ago.
  absl::Status Find();

 private:
  AnyStore* const stores_;
  const uint64_t cluster_;
  Mutex mutex_;
  AnyStore::Time found_ ABSL_GUARDED_BY(mutex_);  // last
};

}  // namespace kvd::client
