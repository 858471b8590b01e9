#include "server/daemon/identity/found_cluster.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/runtime/random_id.h"

namespace kvd::server {

StoreIdentity NewCluster(uint64_t cluster_id) {
  StoreIdentity identity;
  identity.state = StoreIdentity::State::kBootstrapping;
  identity.cluster = ClusterId(cluster_id != 0 ? cluster_id : RandomId());
  identity.store = StoreId(1);
  identity.nonce = RandomId();
  identity.marked = kProgramClusterVersion;
  identity.strict = true;
  identity.users = false;
  identity.identity.birth = RandomId();
  return identity;
}

absl::StatusOr<uint64_t> FoundCluster(const ServerOptions& options) {
  auto directory = DataDirectory::Open(options.data_dir);
  if (!directory.ok()) return directory.status();
  if ((*directory)->identity().state != StoreIdentity::State::kNew ||
      (*directory)->HoldsDatabases()) {
    return absl::FailedPreconditionError(
        absl::StrCat("cannot initialise a cluster: --data-dir ", options.data_dir,
                     " already contains data; start the store without --init (--found), or use an "
                     "empty directory"));
  }
  StoreIdentity identity = NewCluster(options.cluster_id);
  absl::Status saved = (*directory)->Save(identity);
  if (!saved.ok()) return saved;
  return identity.cluster.value();
}

}  // namespace kvd::server
