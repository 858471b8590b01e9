#include "server/request/dispatch/request.h"

#include <algorithm>
#include <utility>

#include "server/request/protocol/request_keys.h"
#include "server/request/protocol/translate.h"

namespace kvd::service {
namespace {

// Makes the request's response carry its waits.
RequestWaits& WaitsOf(Loop* loop, Request* request) {
  if (request->waits != nullptr) return *request->waits;
  request->waits = std::make_shared<RequestWaits>();
  request->done = [loop, waits = request->waits,
                   done = std::move(request->done)](ResponseItem response) {
    waits->End(loop->Now());
    waits->AddTo(&response);
    done(std::move(response));
  };
  return *request->waits;
}

}  // namespace

RequestPtr Request::Make(RequestItem item, ItemCallback done) {
  auto request = std::make_shared<Request>();
  request->key = RoutingKey(item);
  request->hops = kHopsMax;
  request->item = std::move(item);
  request->done = std::move(done);
  return request;
}

void Request::BeginWait(Loop* loop, RequestWaits::Cause cause) {
  WaitsOf(loop, this).Begin(cause, loop->Now());
}

void Request::BeginReplication(Loop* loop, const raft::Host& host) {
  replication = {&host, loop->Now(), host.counters().log_syncs, host.counters().log_sync_time};
}

void Request::EndReplication(Loop* loop) {
  // Most writes are faster, and are spared the cost of the record.
  constexpr Duration kRecordedMin = milliseconds(50);
  const Replication& start = replication;
  Duration took = loop->Now() - start.began;
  if (took < kRecordedMin) return;
  const auto& counters = start.host->counters();
  auto syncs = static_cast<int64_t>(counters.log_syncs - start.syncs);
  Duration disk{};
  if (syncs > 0 && !IsRead(item))
    disk = std::min(took, (counters.log_sync_time - start.sync_time) / syncs);
  WaitsOf(loop, this).Add(RequestWaits::kDisk, disk);
  WaitsOf(loop, this).Add(RequestWaits::kReplication, took - disk);
}

}  // namespace kvd::service
