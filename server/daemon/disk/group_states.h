// The states of the groups that have a replica here, as they are opened at a start.
//
// A damaged state is given up then, and rebuilt from the other replicas by the ordinary way of a
// state that is behind its log (docs/internals/replication/corruption.md). It may have been found
// damaged when the store ran last (state_rebuild.h), or be found so now.
#pragma once

#include <cstdint>
#include <memory>

#include "absl/status/status.h"
#include "proto/foundation/runtime/thread_worker.h"
#include "server/cluster/replicas/groups.h"
#include "server/daemon/config/server_options.h"
#include "server/daemon/disk/databases.h"

namespace kvd::server {

class GroupStates {
 public:
  // Both outlive it.
  GroupStates(const ServerOptions& options, Databases* databases)
      : options_(options), databases_(databases) {}

  // Opens the engine and reads what it has of the groups here. `now_s`: Unix seconds. Requires: the
  // log is open, its logs are not taken. DATA_LOSS if the state is damaged and nobody else has it.
  absl::Status Open(uint64_t now_s);
  // The replicas here, opened and not started; null before Open.
  node::Groups* groups() const { return groups_.get(); }
  // Whether the state was given up by Open.
  bool given_up() const { return given_up_; }

  // Nothing may use them any more. Before the engine is closed.
  void Close();

 private:
  absl::Status Read();

  const ServerOptions& options_;
  Databases* const databases_;
  // shard::DataGroupOptions.
  ThreadWorker snapshot_stager_;
  ThreadWorker snapshot_installer_;
  ThreadWorker layer_worker_;
  ThreadWorker copy_reader_;
  std::unique_ptr<node::Groups> groups_;
  bool given_up_ = false;
};

}  // namespace kvd::server
