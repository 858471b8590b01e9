#include "server/daemon/identity/store_files.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encryption/master_keys.h"
#include "proto/foundation/runtime/random_id.h"
#include "proto/foundation/tls/pem.h"
#include "server/daemon/identity/found_cluster.h"
#include "server/daemon/identity/join_cluster.h"
#include "server/datadir/key_file.h"
#include "shardctrler/state/types.h"

namespace kvd::server {
namespace {

using IdentityState = StoreIdentity::State;

absl::Status CheckProtection(const ServerOptions& options, const StoreIdentity& identity) {
  if (identity.users.value_or(false) && !RequiresTls(options))
    return absl::InvalidArgumentError(
        "authentication is enabled in this cluster: its stores need --tls-dir, and --tls-mode must "
        "be require");
  if (!identity.strict || !IsExposed(options)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "--listen ", options.listen,
      " would let other machines read and delete all data without TLS: use ",
      options.tls_dir.empty() ? "--tls-dir (see kvctl cert --help)" : "--tls-mode require",
      ", or --insecure"));
}

// Older programs made these directories readable by all.
void KeepPrivate(const std::filesystem::path& directory) {
  using std::filesystem::perms;
  std::error_code missing;
  for (const char* name : {"raft", "data", "jobs", "lost", "data.damaged"})
    permissions(directory / name, perms::group_all | perms::others_all,
                std::filesystem::perm_options::remove, missing);
}

// Where the others are, by what the cluster answered to a store that joins as `self`.
Peers PeersIn(const v1::JoinResponse& response, const StoreIdentity& self) {
  Peers found{self.cluster, self.store, {}, {}};
  for (const auto& store : response.routing().stores())
    found.addresses[StoreId(store.store_id())] = store.address();
  for (const auto& group : response.routing().groups()) {
    if (GroupId(group.group_id()) != shardctrler::kControllerGroup) continue;
    for (const auto& r : group.replicas())
      found.members.push_back(
          {shardctrler::kControllerGroup, ReplicaId(r.replica_id()), StoreId(r.store_id()), true});
  }
  return found;
}

}  // namespace

StoreFiles::StoreFiles(const ServerOptions& options, Security security,
                       std::unique_ptr<DataDirectory> directory)
    : options_(options),
      security_(std::move(security)),
      address_(AddressOf(options)),
      directory_(std::move(directory)) {
  LoadPeers();
}

absl::StatusOr<std::unique_ptr<StoreFiles>> StoreFiles::Open(const ServerOptions& options,
                                                             const Security& security) {
  auto directory = DataDirectory::Open(options.data_dir);
  if (!directory.ok()) return directory.status();
  absl::Status safe = CheckProtection(options, (*directory)->identity());
  if (!safe.ok()) return safe;
  auto keys = ReadMasterKeys(
      {"--encryption-key", options.encryption_key_file, options.encryption_key_command});
  if (keys.ok()) keys = OpenDataKeys(options.data_dir, (*directory)->HoldsDatabases(), *keys);
  if (!keys.ok()) return keys.status();
  if (!keys->empty()) spdlog::info("encryption at rest data_key={}", keys->size());
  UseDataKeys(*std::move(keys));
  if ((*directory)->identity().store) KeepPrivate(options.data_dir);
  return std::unique_ptr<StoreFiles>(new StoreFiles(options, security, *std::move(directory)));
}

void StoreFiles::LoadPeers() {
  auto loaded = directory_->LoadPeers();
  if (loaded.ok()) {
    peers_ = *std::move(loaded);
  } else {
    spdlog::warn("--data-dir {}: {}; rewriting it", path(), std::string(loaded.status().message()));
  }
  seeds_ = options_.join;
  std::erase(seeds_, address_);  // all stores may be started with the same --join
  if (!peers_) return;
  for (const std::string& at : AddressesOfOthers(*peers_)) {
    if (std::find(seeds_.begin(), seeds_.end(), at) == seeds_.end() && at != address_)
      seeds_.push_back(at);
  }
}

absl::Status StoreFiles::GiveUpReplicas(const std::string& why) {
  StoreIdentity was = identity();
  if (was.state == IdentityState::kNew && peers_) {
    was.cluster = peers_->cluster;
    was.store = peers_->store;
  }
  absl::Status may = MayJoinAnew(peers_, !seeds_.empty());
  if (!may.ok()) {
    return absl::DataLossError(
        absl::StrCat("--data-dir ", path(), ": ", why, ", ", std::string(may.message())));
  }
  spdlog::warn(
      "{}: the replicas of store {} will never vote again; their remaining files are moved to {}, "
      "and the store rejoins the cluster",
      why, was.store.value(), directory_->lost_path());
  return directory_->BeginAgain(was, RandomId());
}

absl::StatusOr<StoreIdentity> StoreFiles::Begin() const {
  if (!options_.join.empty()) {
    StoreIdentity joining = identity();
    joining.nonce = RandomId();
    joining.state = IdentityState::kJoining;
    return joining;
  }
  // A store that lost its disk must never start a second cluster by itself: without --bootstrap
  // only on loopback.
  if (options_.bootstrap || (IsLoopback(options_.listen) && options_.cluster_id == 0))
    return NewCluster(options_.cluster_id);
  if (options_.cluster_id != 0) {
    return absl::FailedPreconditionError(
        absl::StrCat("--data-dir ", path(), " is empty, and --cluster-id ", options_.cluster_id,
                     " says that it should hold data of that cluster: is its disk mounted? Use "
                     "--join HOST:PORT to join the cluster, or --bootstrap to start a new one"));
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "--data-dir ", path(),
      " is empty: use --join HOST:PORT to join a cluster, or --bootstrap to start a new one"));
}

absl::Status StoreFiles::Settle() {
  if (identity().state == IdentityState::kNew) {
    if (directory_->HoldsDatabases()) {
      absl::Status begun = GiveUpReplicas("it holds data/ but neither a Raft log nor a KVD file");
      if (!begun.ok()) return begun;
    } else {
      auto begun = Begin();
      if (!begun.ok()) return begun.status();
      absl::Status saved = CheckProtection(options_, *begun);
      if (saved.ok()) saved = Save(*begun);
      if (!saved.ok()) return saved;
    }
  }
  if (identity().state == IdentityState::kJoining && identity().store == StoreId()) {
    // Whatever is there is of a replica that is lost.
    absl::Status joined = directory_->SetAside();
    if (joined.ok()) joined = Join();
    if (!joined.ok()) return joined;
  }
  if (options_.cluster_id != 0 && identity().cluster != ClusterId(options_.cluster_id)) {
    return absl::FailedPreconditionError(
        absl::StrCat("--data-dir ", path(), " belongs to cluster ", identity().cluster.value(),
                     ", not to --cluster-id ", options_.cluster_id, "; check both flags"));
  }
  return absl::OkStatus();
}

// A store that lost its log waits for as long as the others have no majority.
absl::Status StoreFiles::Join() {
  if (seeds_.empty()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "--data-dir ", path(), " was joining a cluster: start it with --join HOST:PORT again"));
  }
  StoreIdentity identity = this->identity();
  v1::JoinRequest request;
  request.set_address(address_);
  request.set_cluster_id(identity.cluster ? identity.cluster.value() : options_.cluster_id);
  request.set_join_nonce(identity.nonce);
  request.set_lost_store_id(identity.lost.value());
  request.set_version(kProgramClusterVersion);
  request.set_cores(CoresOf(options_));
  for (const auto& [name, value] : LabelsOf(options_)) (*request.mutable_labels())[name] = value;
  bool again = identity.lost || identity.rejoins || directory_->HoldsLost();
  request.set_exposed(IsExposed(options_));
  request.set_encrypted(EncryptsFiles());
  if (!options_.invitation_file.empty()) {
    auto invitation = tls::ReadSecret(options_.invitation_file);
    // A member that takes its own place needs none.
    if (!invitation.ok() && !again)
      return absl::InvalidArgumentError(
          absl::StrCat("--join-token-file (--invitation-file) ", invitation.status().message()));
    request.set_invitation(invitation.value_or(""));
  }
  auto response = AskToJoin(seeds_, request, {GoneAfter(options_), again}, security_);
  if (!response.ok()) return response.status();
  identity.cluster = ClusterId(response->cluster_id());
  identity.store = StoreId(response->store_id());
  identity.identity = {std::max(response->version(), kFirstClusterVersion), response->birth(),
                       response->reign(), response->reign_mark()};
  identity.strict = response->strict();
  identity.marked = std::max(identity.marked, identity.identity.version);
  spdlog::info("joined cluster={} as store={}", identity.cluster.value(), identity.store.value());
  // Where the others are, before anything counts on finding them.
  peers_ = PeersIn(*response, identity);
  absl::Status kept = directory_->SavePeers(*peers_);
  return kept.ok() ? Save(identity) : kept;
}

}  // namespace kvd::server
