// What a running store keeps on its disk of its place in the cluster: who it is, which version of
// the cluster it serves, who the others are. With it go the steps that only a new store takes: the
// first one of a cluster begins it, and one that has taken a lost one's place removes what was left
// of that. Lives on the loop.
#pragma once

#include <cstdint>
#include <vector>

#include "proto/foundation/runtime/loop.h"
#include "proto/foundation/runtime/worker.h"
#include "raft/transport/grpc/grpc_transport.h"
#include "server/daemon/identity/file_writer.h"
#include "server/daemon/monitoring/host_view.h"
#include "server/node/node.h"

namespace kvd::server {

class StoreMembership {
 public:
  // All given outlive it. Tells the node what was known when the store ran last. Before the node
  // starts.
  StoreMembership(Loop* loop, Worker* worker, StoreFiles* files, FileWriter* writer,
                  node::Node* node, raft::GrpcTransport* transport);

  // The groups have been started: a store that was let in is a member from now on. Durable.
  absl::Status NoteStarted();
  // Once a second, and more often while IsNew(). `groups`: all that are here.
  void Watch(const std::vector<GroupView>& groups);
  // Whether the store is to begin a cluster.
  bool IsNew() const { return files_->identity().state == StoreIdentity::State::kBootstrapping; }
  // Writes nothing more.
  void Stop() { stopped_ = true; }

 private:
  void Remember() const;
  absl::Status MarkVersion(uint32_t version);
  void KeepIdentity(const ClusterIdentity& now);
  void BeginCluster();
  void KeepPeers(const std::vector<GroupView>& groups);
  void FinishRejoin();
  void OnLostDropped(const absl::Status& dropped);

  Loop* const loop_;
  Worker* const worker_;
  StoreFiles* const files_;
  FileWriter* const writer_;
  node::Node* const node_;
  raft::GrpcTransport* const transport_;
  bool stopped_ = false;
  bool beginning_ = false;  // the command that begins the cluster is on its way
  bool holds_lost_;         // lost/ is there
  bool dropping_ = false;   // it is being removed
};

}  // namespace kvd::server
