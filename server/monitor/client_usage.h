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
#include "server/monitor/owner_storage.h"

namespace kvd::monitor {

class ClientUsage {
 public:
  using ListHoldings = std::function<std::vector<Holding>()>;

  // The queues and `storage` outlive it.
  ClientUsage(std::vector<admission::RequestQueue*> queues, const OwnerStorage* storage,
              ListHoldings holdings)
      : queues_(std::move(queues)), storage_(storage), holdings_(std::move(holdings)) {}

  // Without the store's ID.
  v1::ListClientsResponse::Store List(bool connections) const;
  // The addresses of the connections that the request selects.
  std::set<std::string> Select(const v1::DisconnectRequest& request) const;
  void Collect(service::Metrics* metrics);
  // On the controller's leader.
  void CollectJobs(const jobs::State& jobs, service::Metrics* metrics);

 private:
  // The first 100 owners get a label each, and the others share one.
  std::string LabelOf(const v1::ClientOwner& owner);

  const std::vector<admission::RequestQueue*> queues_;
  const OwnerStorage* const storage_;
  const ListHoldings holdings_;
  std::set<std::string> labels_;
};

}  // namespace kvd::monitor
