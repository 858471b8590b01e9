#include "kvd/bulk.h"

#include "absl/strings/str_cat.h"
#include "client/lib/bulk/sorting_writer.h"
#include "client/lib/connection/caller.h"
#include "client/lib/kv/security.h"
#include "kvd/v1/cluster.grpc.pb.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/error_rules.h"

namespace kvd {
namespace client {
namespace {

class BulkImpl : public Bulk {
 public:
  BulkImpl(const ClientOptions& options, const Security& security)
      : connection_(std::make_shared<BulkConnection>(options, security)) {}

  absl::Status CheckSupported() override {
    if (absl::Status found = connection_->finder.Find(); !found.ok()) return found;
    if (supported_) return absl::OkStatus();
    if (absl::Status version = CheckVersion(); !version.ok()) return version;
    supported_ = true;
    return absl::OkStatus();
  }

  absl::StatusOr<std::unique_ptr<BulkWriter>> NewWriter(BulkOptions options) override {
    if (absl::Status supported = CheckSupported(); !supported.ok()) return supported;
    return OpenSortingWriter(connection_, std::move(options));
  }

  absl::StatusOr<BulkResult> DeleteRange(std::string_view start, std::string_view end,
                                         BulkOptions options) override {
    if (!end.empty() && start == end) return BulkResult();
    options.ranges = {{std::string(start), std::string(end), /*replace=*/true}};
    if (options.kind.empty()) options.kind = "delete";
    auto writer = NewWriter(std::move(options));
    if (!writer.ok()) return writer.status();
    return (*writer)->Commit();
  }

 private:
  absl::Status CheckVersion() {
    auto store = CallIfMonitor(&connection_->stores, &v1::Cluster::Stub::Status);
    if (store.ok() && store->cluster_version() >= kBulkClusterVersion) return absl::OkStatus();
    if (!store.ok() && !absl::IsPermissionDenied(store.status())) return store.status();
    // Only operators may read the version, and a store of a new cluster learns it late. The
    // controller knows it. No change has the ID 0, so this call has no effect.
    absl::Status probe =
        connection_->stores.Call(&v1::Bulk::Stub::KeepChange, v1::KeepChangeRequest()).status();
    if (absl::IsUnimplemented(probe) || absl::IsFailedPrecondition(probe)) {
      return absl::UnimplementedError(absl::StrCat(
          "bulk changes need cluster version ", kBulkClusterVersion, ", and the cluster has ",
          store.ok() ? absl::StrCat(store->cluster_version()) : "an earlier one"));
    }
    return ShouldChangeStore(probe) ? probe : absl::OkStatus();
  }

  const std::shared_ptr<BulkConnection> connection_;
  std::atomic<bool> supported_ = false;  // a cluster's version never falls
};

}  // namespace
}  // namespace client

absl::StatusOr<std::unique_ptr<Bulk>> Bulk::Connect(const ClientOptions& options) {
  auto credentials = Credentials::FromEnvironment();
  if (!credentials.ok()) return credentials.status();
  return ConnectAs(*credentials, options);
}

absl::StatusOr<std::unique_ptr<Bulk>> Bulk::ConnectAs(const Credentials& credentials,
                                                      const ClientOptions& options) {
  auto security = client::PrepareToConnect(credentials, options.addresses);
  if (!security.ok()) return security.status();
  return std::make_unique<client::BulkImpl>(options, *security);
}

bool IsBulkStale(const absl::Status& status) {
  return status.GetPayload(client::kBulkStaleUrl).has_value();
}

}  // namespace kvd
