// Keeps the etcd keyspaces that this store serves, their ports and their periodic tasks in step
// with the controller's list. Lives on the store's loop.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "proto/foundation/names/host_port.h"
#include "server/etcd/admin/keyspace_duty.h"
#include "server/etcd/api/keyspace_router.h"
#include "server/grpc/transport/listener.h"
#include "server/http/metrics.h"
#include "server/node/node.h"

namespace kvd::server {

class ServedKeyspaces {
 public:
  // All of it outlives this.
  struct Environment {
    node::Node* node;
    etcd::StorePort* store;
    etcd::KeyspaceDirectory* directory;
    std::vector<etcd::KeyspaceRouter*> routers;  // the first is on the store's loop
    Listener* listener;
    HostPort listen;  // --etcd-listen
    etcd::AutoCompaction compaction;
  };

  explicit ServedKeyspaces(Environment environment) : e_(std::move(environment)) {}

  static etcd::ViewPtr MakeView(const node::Node& node, const KeyspaceSpec& spec);

  void Start();
  // Also stops the routers.
  void Stop();

  void FillReport(internal::v1::KeyspacesReport* report) const;
  void Collect(service::Metrics* metrics);

 private:
  using Specs = std::map<std::string, KeyspaceSpec>;
  struct Served {
    etcd::ViewPtr view;
    std::unique_ptr<etcd::KeyspaceDuty> duty;
    uint32_t port = 0;  // that it listens on
    std::string port_error;
  };

  Specs Wanted() const;
  void Update();
  void Add(const KeyspaceSpec& spec);
  void Listen(Served* served) const;

  const Environment e_;
  std::map<std::string, Served> served_;
  // By name, since a counter must not fall when its keyspace is created again.
  std::map<std::string, uint64_t> calls_, failed_calls_;
  std::unique_ptr<Timer> controller_timeout_;
};

}  // namespace kvd::server
