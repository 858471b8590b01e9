// Continues requests that have waited. A large read can take milliseconds, which must count towards
// its owner's share of the loop.
#include "proto/foundation/base/fault_point.h"
#include "server/admission/request_queue.h"
#include "server/request/dispatcher.h"
#include "server/request/etcd/answer_query.h"

namespace kvd::service {

bool Dispatcher::NeedsTurn(const Request& request) const {
  if (requests_ == nullptr) return false;
  const RequestItem& item = request.item;
  if (item.has_scan()) return !item.scan().probe();
  return requests_->HasLargeReads(HeaderOf(item)->owner()) ||
         (item.has_etcd_read() && etcd::ReadsRange(item.etcd_read().query()));
}

Task Dispatcher::UnlessStopped(const RequestPtr& request, Task task) {
  return [alive = lifetime_.Observe(), request, task = std::move(task)]() mutable {
    if (!alive.expired()) return task();
    ResponseItem out;
    out.set_id(request->item.id());
    SetError(absl::UnavailableError("the store is stopping"), &out);
    request->done(std::move(out));
  };
}

Task Dispatcher::Redispatch(const RequestPtr& request) {
  return UnlessStopped(request, [this, request] { Dispatch(request); });
}

void Dispatcher::AwaitDisk(const RequestPtr& request, const Route& route) {
  KVD_FAULT_POINT(kReadAwaitsDisk);
  if (route.here == nullptr) return Dispatch(request);
  WaitsOf(request.get()).Begin(RequestWaits::kDisk, loop_->Now());
  auto fetched = [this, request] {
    if (!NeedsTurn(*request)) return Dispatch(request);
    requests_->Resume(HeaderOf(request->item)->owner(), Redispatch(request));
  };
  route.here->disk().Fetch(request->pieces, UnlessStopped(request, std::move(fetched)));
}

// Preparing the read again could wait for the log each time, so it keeps its ticket.
void Dispatcher::ReadInTurn(const RequestPtr& request, GroupId group, const shard::ReadSpec& spec,
                            const shard::ReadPoint& point) {
  auto read = [this, request, group, spec, point] {
    Route route = RouteOf(*request);
    bool stays = route.here != nullptr && route.group == group;
    auto current = stays ? route.here->reads().Renew(spec, point) : std::nullopt;
    current ? Read(request, route, *current) : Dispatch(request);
  };
  requests_->Resume(HeaderOf(request->item)->owner(), UnlessStopped(request, std::move(read)));
}

}  // namespace kvd::service
