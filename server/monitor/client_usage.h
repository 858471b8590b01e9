// Reports the clients of one store, from the admission queues of its loops. Lives on the store's
// loop, which runs only while the other loops are paused.
#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kvd/v1/monitor.pb.h"
#include "server/admission/request_queue.h"
#include "server/http/metrics.h"

namespace kvd::monitor {

class ClientUsage {
 public:
  // The queues outlive it.
  explicit ClientUsage(std::vector<admission::RequestQueue*> queues) : queues_(std::move(queues)) {}

  // Without the store's ID.
  v1::ListClientsResponse::Store List(bool connections) const;
  // The addresses of the connections that the request selects.
  std::set<std::string> Select(const v1::DisconnectRequest& request) const;
  void Collect(service::Metrics* metrics);

 private:
  // The first 100 owners get a label each, and the others share one.
  std::string LabelOf(const v1::ClientOwner& owner);

  const std::vector<admission::RequestQueue*> queues_;
  std::set<std::string> labels_;
};

}  // namespace kvd::monitor
