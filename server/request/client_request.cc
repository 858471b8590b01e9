#include "server/request/client_request.h"

#include "server/request/etcd/etcd_primary.h"
#include "server/request/lease/attach.h"
#include "server/request/protocol/client_keys.h"

namespace kvd::service {

absl::Status RewriteClientRequest(RequestItem* item, std::function<void(ResponseItem)>* done) {
  // First, because attaching a lease adds keys that a client may not name.
  absl::Status status = KeepToClientsKeys(item);
  if (status.ok()) status = LeadWithEtcdKey(item, done);
  if (status.ok()) status = lease::Attach(item, done);
  return status;
}

}  // namespace kvd::service
