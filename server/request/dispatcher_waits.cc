// Records where a request has waited, for the log of slow requests.
#include <algorithm>

#include "server/request/dispatcher.h"

namespace kvd::service {

RequestWaits& Dispatcher::WaitsOf(Request* request) {
  if (request->waits != nullptr) return *request->waits;
  request->waits = std::make_shared<RequestWaits>();
  request->done = [loop = loop_, waits = request->waits,
                   done = std::move(request->done)](ResponseItem response) {
    waits->End(loop->Now());
    waits->AddTo(&response);
    done(std::move(response));
  };
  return *request->waits;
}

void Dispatcher::BeginReplication(Request* request, const raft::Host& host) {
  request->replication = {&host, loop_->Now(), host.counters().log_syncs,
                          host.counters().log_sync_time};
}

void Dispatcher::EndReplication(Request* request) {
  // Most writes are faster, and are spared the cost of the record.
  constexpr Duration kRecordedMin = milliseconds(50);
  const Replication& start = request->replication;
  Duration took = loop_->Now() - start.began;
  if (took < kRecordedMin) return;
  const auto& counters = start.host->counters();
  auto syncs = static_cast<int64_t>(counters.log_syncs - start.syncs);
  Duration disk{};
  if (syncs > 0 && !IsRead(request->item))
    disk = std::min(took, (counters.log_sync_time - start.sync_time) / syncs);
  WaitsOf(request).Add(RequestWaits::kDisk, disk);
  WaitsOf(request).Add(RequestWaits::kReplication, took - disk);
}

}  // namespace kvd::service
