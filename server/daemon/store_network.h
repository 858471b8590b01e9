// A store's ways to the others over gRPC: Raft's messages, clients' requests that are passed on,
// and what stores ask each other. Lives on the store's loop, and Raft's messages on the first one
// of the groups' loops.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "proto/network/grpc/grpc_network.h"
#include "raft/log/rocks/rocks_log_store.h"
#include "raft/transport/grpc/grpc_transport.h"
#include "server/datadir/data_directory.h"
#include "server/grpc/kv_service.h"
#include "server/grpc/store_service.h"
#include "server/node/node.h"

namespace kvd::server {

class StoreNetwork {
 public:
  // `address`: told to others. `loop`: the store's. All given outlive it.
  StoreNetwork(CqLoop* loop, const std::vector<CqLoop*>& group_loops, const StoreIdentity& identity,
               const std::string& address, const raft::RocksLogStore* log,
               const Security& security);

  // `node` knows where other stores are and which of them count; `handler` gets Raft's messages.
  // Both are used until Stop. Once, before anything is sent.
  void Connect(node::Node* node, raft::TransportHandler* handler);
  // Ends all streams and calls; those under way fail.
  void Stop();

  void Collect(service::Metrics* metrics) const;

  // Of this process, as other stores are told: raft/transport/store_copies.h.
  uint64_t life() const { return options_.life; }
  uint64_t log_count_at_start() const { return options_.count_at_start; }

  client::GrpcNetwork* requests() { return &requests_; }
  // Where Raft's messages arrive.
  CqLoop* transport_loop() const { return transport_loop_; }
  raft::GrpcTransport* transport() { return &transport_; }
  // Of each of the groups' loops.
  std::vector<service::Forwarder*> forwarders() const;
  node::StoreCaller* caller() { return &caller_; }

 private:
  // Requests that are passed on from one loop.
  struct Way {
    std::unique_ptr<client::GrpcNetwork> own;  // null on the store's loop: requests_
    std::unique_ptr<client::GrpcNetwork> steps;
    std::unique_ptr<service::PipelineForwarder> forwarder;
  };

  const raft::GrpcTransportOptions options_;
  CqLoop* const transport_loop_;
  node::Node* node_ = nullptr;
  client::GrpcNetwork requests_;
  raft::GrpcTransport transport_;
  std::vector<Way> ways_;
  service::GrpcStoreCaller caller_;
};

}  // namespace kvd::server
