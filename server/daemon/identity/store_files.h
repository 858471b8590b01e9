// Who a store is, in which cluster: its data directory, with the files KVD and PEERS.
//
// At a start it founds a cluster, joins one, goes on as who it was, or joins anew: if its Raft log
// is lost, what its replicas had acknowledged and whom they had voted for can't be told any more.
// They are dead then, and the store gets new ids and takes their place, as learners that vote once
// they have everything (data_directory_lost.cc has the durable steps).
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "proto/foundation/runtime/grpc/channel.h"
#include "server/daemon/config/server_options.h"
#include "server/datadir/data_directory.h"

namespace kvd::server {

class StoreFiles {
 public:
  // Creates and locks the directory. `options` outlives it.
  static absl::StatusOr<std::unique_ptr<StoreFiles>> Open(const ServerOptions& options,
                                                          const Security& security);

  // Finds out who the store is, or has it become somebody: afterwards it has a cluster and an id.
  // Waits where it has to be let in. Before the databases are opened.
  absl::Status Settle();
  // The replicas that lived here are lost, because of `why`: the next Settle joins anew. Durable.
  // DATA_LOSS, and nothing is changed, if nobody else has their data, or nobody is known to ask.
  absl::Status GiveUpReplicas(const std::string& why);

  const std::string& path() const { return directory_->path(); }
  const DataDirectory& directory() const { return *directory_; }
  const StoreIdentity& identity() const { return directory_->identity(); }
  // Durable when it returns.
  absl::Status Save(const StoreIdentity& identity) { return directory_->Save(identity); }

  // Who else is in the cluster, as it was saved last.
  const std::optional<Peers>& peers() const { return peers_; }

 private:
  friend class FileWriter;

  StoreFiles(const ServerOptions& options, Security security,
             std::unique_ptr<DataDirectory> directory);
  void LoadPeers();
  // Of a directory without an identity: who the store is to become, by its flags.
  absl::StatusOr<StoreIdentity> Begin() const;
  absl::Status Join();

  const ServerOptions& options_;
  const Security security_;    // of the call that joins
  const std::string address_;  // told to others
  const std::unique_ptr<DataDirectory> directory_;
  std::optional<Peers> peers_;
  std::vector<std::string> seeds_;  // HOST:PORT of stores to ask to be let in
};

}  // namespace kvd::server
