// The dispatcher's requests to etcd's keyspace. Its writes go the way of all others.
#include "proto/foundation/runtime/running_loop.h"
#include "server/group/etcd/errors.h"
#include "server/request/dispatcher.h"
#include "server/request/etcd/answer_query.h"

namespace kvd::service {

void Dispatcher::ExecuteEtcd(RequestItem item, ItemCallback done) {
  KVD_CHECK_LOOP(loop_);
  auto request = std::make_shared<Request>();
  request->key = RoutingKey(item);
  request->hops = kHopsMax;
  request->item = std::move(item);
  request->done = ComesHome<ResponseItem>(loop_, std::move(done));
  Dispatch(request);
}

bool Dispatcher::AwaitRevision(const RequestPtr& request, const Route& route) {
  constexpr Duration kAwaitMax = std::chrono::seconds(1);
  int64_t revision = request->item.etcd_read().await_revision();
  const etcd::Keyspace& keyspace = route.here->meta().etcd;
  if (!keyspace.open() || revision <= keyspace.revision) return false;
  request->item.mutable_etcd_read()->clear_await_revision();
  AwaitingId id{route.group, next_held_++};
  awaiting_[id] = {request, revision, loop_->After(kAwaitMax, [this, id] { EndAwaiting(id); })};
  return true;
}

// Not within the turn that applies the change, nor within the timer's own call.
void Dispatcher::EndAwaiting(AwaitingId id) {
  auto awaiting = awaiting_.find(id);
  if (awaiting == awaiting_.end() || awaiting->second.revision == 0) return;
  awaiting->second.revision = 0;
  loop_->Post(lifetime_.Bind([this, id] { Dispatch(awaiting_.extract(id).mapped().request); }));
}

void Dispatcher::OnRevision(GroupId group, int64_t revision) {
  for (auto it = awaiting_.lower_bound({group, 0});
       it != awaiting_.end() && it->first.first == group; ++it) {
    if (it->second.revision <= revision) EndAwaiting(it->first);
  }
}

absl::Status Dispatcher::ReadEtcd(const RequestItem& item, const Route& route,
                                  ResponseItem* out) const {
  internal::v1::EtcdQuery query;
  if (!query.ParseFromString(item.etcd_read().query()))
    return absl::InvalidArgumentError("etcd_read.query: malformed");
  internal::v1::EtcdAnswer answer;
  absl::Status status = etcd::AnswerQuery(query, route.here, loop_->Now(), &answer);
  if (!status.ok()) return route.here->Unreadable(status);
  if (Attempt::HasMissed()) return status;
  const shard::ShardDescriptor* shard = route.here->meta().shards.Serving(RoutingKey(item));
  if (shard != nullptr && (query.has_page() || query.has_txn()))
    route.here->NoteRead(*shard, shard->range.start);
  out->mutable_etcd()->set_answer(answer.SerializeAsString());
  return status;
}

}  // namespace kvd::service
