// A cluster below version 8 records no history. Its pin and its removed stores serve as evidence.
#include "client/tools/backup/history.h"
#include "kvd/v1/controller.grpc.pb.h"

namespace kvd::backup {

absl::StatusOr<History> History::FetchBelowVersion8(client::AnyStore* stores,
                                                    const std::string& pin,
                                                    const v1::PinResponse& response) {
  v1::ListStoresRequest request;
  request.set_gone(true);
  auto listed = stores->Call(&v1::Controller::Stub::ListStores, request);
  if (!listed.ok()) return listed.status();
  uint64_t removed = 0;
  for (const auto& store : listed->stores()) {
    if (store.store().state() == v1::RoutingResponse::Store::GONE) ++removed;
  }
  History history;
  history.record_.set_removed_stores(removed);
  for (const auto& held : response.pins()) {
    if (held.name() == pin) history.marks_.insert(held.timestamp());
  }
  return history;
}

}  // namespace kvd::backup
