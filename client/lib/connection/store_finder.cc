#include "client/lib/connection/store_finder.h"

#include "kvd/v1/cluster.grpc.pb.h"
#include "proto/types/error.h"

namespace kvd::client {

using std::chrono::steady_clock;

absl::Status StoreFinder::Find() {
  // How long the list of the cluster's stores is good.
  constexpr std::chrono::minutes kFoundFor(1);
  bool known;
  {
    MutexLock lock(&mutex_);
    known = found_ != AnyStore::Time();
    if (known && steady_clock::now() < found_ + kFoundFor) return absl::OkStatus();
  }
  auto members = stores_->Call(&v1::Cluster::Stub::Members, v1::MembersRequest());
  if (!members.ok()) return known ? absl::OkStatus() : members.status();
  if (cluster_ != 0 && members->cluster_id() != cluster_)
    return WrongClusterError(ClusterId(members->cluster_id()), ClusterId(cluster_));
  std::vector<std::string> addresses;
  for (const auto& store : members->stores()) addresses.push_back(store.address());
  stores_->Add(addresses);
  MutexLock lock(&mutex_);
  found_ = steady_clock::now();
  return absl::OkStatus();
}

}  // namespace kvd::client
