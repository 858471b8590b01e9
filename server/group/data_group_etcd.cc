// The group that has etcd's keyspace: the ends of its leases.
#include "kvd/internal/v1/etcd.pb.h"
#include "server/group/data_group.h"

namespace kvd::shard {

absl::StatusOr<CommandResult> DataGroup::ExecuteEtcd(const Command& command, Timestamp timestamp,
                                                     Term term, storage::WriteBatch& batch) {
  auto result = Write(command, timestamp, term, batch);
  bool counts = leads_ && lease_clock_.term() == term_;
  if (!counts || Attempt::HasMissed() || !result.ok() || !result->status.ok()) return result;
  const internal::v1::EtcdCommand& asked = *command.etcd;
  auto note = [&](int64_t id) {
    auto lease = meta_.etcd.leases.find(id);
    if (lease != meta_.etcd.leases.end() && lease->second.granted == timestamp)
      lease_clock_.Set(id, lease->second.ttl_s, loop_->Now());
  };
  if (asked.has_grant()) note(asked.grant().id());
  for (const auto& lease : asked.load().leases()) note(lease.id());
  if (asked.has_revoke()) lease_clock_.Forget(asked.revoke().id());
  return result;
}

etcd::LeaseClock& DataGroup::lease_clock() {
  if (lease_clock_.term() != term_) lease_clock_.Restart(term_, meta_.etcd, loop_->Now());
  return lease_clock_;
}

void DataGroup::EndEtcdLeases() {
  constexpr int kRevokesMax = 1'000;  // in one duty
  for (int i = 0; i < kRevokesMax && ready(); ++i) {
    std::optional<int64_t> id = lease_clock().TakeEnded(loop_->Now());
    if (!id) return;
    auto lease = meta_.etcd.leases.find(*id);
    if (lease == meta_.etcd.leases.end()) continue;
    Timestamp granted = lease->second.granted;
    auto asked = std::make_shared<internal::v1::EtcdCommand>();
    asked->mutable_revoke()->set_id(*id);
    asked->mutable_revoke()->set_granted(granted.value());
    Command command;
    command.kind = CommandKind::kEtcd;
    command.payload = asked->SerializeAsString();
    command.etcd = asked;
    // A revoke that was refused, for a lock or for a full disk, is due again.
    Submit(std::move(command),
           [this, alive = std::weak_ptr<bool>(alive_), id = *id, granted](const auto&) {
             if (alive.expired()) return;
             loop_->Post([this, alive, id, granted] {
               if (!alive.expired()) RetryRevoke(id, granted);
             });
           });
  }
}

void DataGroup::RetryRevoke(int64_t id, Timestamp granted) {
  auto lease = meta_.etcd.leases.find(id);
  bool same = lease != meta_.etcd.leases.end() && lease->second.granted == granted;
  // In another term the lease has its whole time again.
  if (same && lease_clock_.Left(id, loop_->Now()) == Duration::zero())
    lease_clock_.Set(id, 0, loop_->Now());
}

}  // namespace kvd::shard
