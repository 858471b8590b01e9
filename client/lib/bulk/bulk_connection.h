// The stores that a Bulk and its writers call. Thread-safe.
#pragma once

#include "client/lib/connection/cluster_survey.h"
#include "client/lib/connection/store_finder.h"
#include "kvd/client.h"

namespace kvd::client {

struct BulkConnection {
  BulkConnection(const ClientOptions& options, const Security& security)
      : stores(options.addresses, options.deadline, security,
               NewChoice(options.addresses, options.cluster_id, security)),
        finder(&stores, options.cluster_id) {}

  AnyStore stores;
  StoreFinder finder;
};

}  // namespace kvd::client
