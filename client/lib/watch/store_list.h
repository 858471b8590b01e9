// The stores at which a client can watch: the configured ones, and those that the cluster reports.
// Lives on its loop.
#pragma once

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>

#include <memory>
#include <string>
#include <vector>

#include "client/lib/session/store_rotation.h"
#include "proto/foundation/runtime/grpc/cq_loop.h"

namespace kvd::client {

class StoreList : public StoreRotation {
 public:
  // Requires: there is an address. `cluster_id` is 0 for any cluster.
  StoreList(std::vector<std::string> addresses, uint64_t cluster_id)
      : StoreRotation(std::move(addresses)), cluster_id_(cluster_id) {}
  ~StoreList();

  // Replaces all stores by those of this cluster.
  void Reset(std::vector<std::string> addresses, uint64_t cluster_id);
  // Asks the store for the cluster's members in the background, unless the list is recent.
  void Refresh(const std::shared_ptr<CqLoop>& loop, const std::shared_ptr<grpc::Channel>& channel);

 private:
  struct Call;
  void CancelCall();

  uint64_t cluster_id_;
  MonotonicTime next_refresh_ = kLongAgo;
  std::shared_ptr<Call> call_;  // the latest one
};

}  // namespace kvd::client
