#include "server/request/client_request.h"

#include "server/request/etcd/etcd_primary.h"
#include "server/request/lease/attach.h"
#include "server/request/protocol/client_keys.h"
#include "server/request/protocol/client_ranges.h"
#include "server/request/protocol/ordered_puts.h"

namespace kvd::service {

absl::Status RewriteClientRequest(Loop* loop, RequestItem* item,
                                  std::function<void(ResponseItem)>* done, bool trusted) {
  absl::Status status = NormalizeRanges(item);
  // Before attaching a lease, which adds keys that a client may not name.
  if (status.ok() && !trusted) status = KeepToClientsKeys(item);
  if (status.ok()) status = PlaceOrderedPuts(loop, item, done);
  if (status.ok()) status = LeadWithEtcdKey(item, done);
  if (status.ok()) status = lease::Attach(item, done);
  return status;
}

}  // namespace kvd::service
