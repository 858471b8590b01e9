#include "client/kvctl/common/discarded_keys.h"

#include "absl/strings/str_cat.h"
#include "client/lib/kv/client_impl.h"
#include "kvd/v1/standby.grpc.pb.h"

namespace kvd::kvctl {

v1::StandbyStatus::Discarded OpenDiscarded(Context& context, uint64_t timestamp) {
  context.RequireOneCluster();
  const v1::StandbyStatus status =
      OrFail(context.stores().Call(&v1::Standby::Stub::GetStandby, {}));
  for (const v1::StandbyStatus::Discarded& discarded : status.discarded()) {
    if (discarded.timestamp() != timestamp) continue;
    OrFail(client::ClientImpl::Of(OrFail(context.client())))->ScanDiscardedAt(timestamp);
    return discarded;
  }
  throw Failure{absl::OutOfRangeError(
      absl::StrCat("--discarded: this cluster keeps no discarded keys of version ", timestamp,
                   "; kvctl standby status lists those whose undo window has not ended"))};
}

}  // namespace kvd::kvctl
