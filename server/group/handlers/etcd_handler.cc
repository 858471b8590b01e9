#include "server/group/handlers/etcd_handler.h"

#include "kvd/internal/v1/etcd.pb.h"

namespace kvd::shard {

absl::StatusOr<CommandResult> EtcdHandler::Execute(const Command& command,
                                                   const EntryContext& entry) {
  auto result = replica_.RunExecutor(
      entry, [&](Executor& executor) { return executor.Etcd(command, entry.timestamp); });
  bool counts = replica_.leads && lease_clock_.term() == replica_.term;
  if (!counts || Attempt::HasMissed() || !result.ok() || !result->status.ok()) return result;
  const internal::v1::EtcdCommand& asked = *command.etcd;
  auto note = [&](int64_t id) {
    auto lease = replica_.meta.etcd.leases.find(id);
    if (lease != replica_.meta.etcd.leases.end() && lease->second.granted == entry.timestamp)
      lease_clock_.Set(id, lease->second.ttl_s, replica_.loop->Now());
  };
  if (asked.has_grant()) note(asked.grant().id());
  for (const auto& lease : asked.load().leases()) note(lease.id());
  if (asked.has_revoke()) lease_clock_.Forget(asked.revoke().id());
  return result;
}

etcd::LeaseClock& EtcdHandler::lease_clock() {
  if (lease_clock_.term() != replica_.term)
    lease_clock_.Restart(replica_.term, replica_.meta.etcd, replica_.loop->Now());
  return lease_clock_;
}

void EtcdHandler::Tick() {
  constexpr int kRevokesMax = 1'000;  // in one tick
  if (!replica_.meta.etcd.open()) return;
  for (int i = 0; i < kRevokesMax && replica_.ready(); ++i) {
    std::optional<int64_t> id = lease_clock().TakeEnded(replica_.loop->Now());
    if (!id) return;
    auto lease = replica_.meta.etcd.leases.find(*id);
    if (lease == replica_.meta.etcd.leases.end()) continue;
    Timestamp granted = lease->second.granted;
    auto asked = std::make_shared<internal::v1::EtcdCommand>();
    asked->mutable_revoke()->set_id(*id);
    asked->mutable_revoke()->set_granted(granted.value());
    Command command;
    command.kind = CommandKind::kEtcd;
    command.payload = asked->SerializeAsString();
    command.etcd = asked;
    // A revoke that was rejected, for a lock or for a full disk, is due again.
    log_->Submit(std::move(command),
                 [this, alive = replica_.Alive(), id = *id, granted](const auto&) {
                   if (alive.expired()) return;
                   replica_.loop->Post([this, alive, id, granted] {
                     if (!alive.expired()) RetryRevoke(id, granted);
                   });
                 });
  }
}

void EtcdHandler::RetryRevoke(int64_t id, Timestamp granted) {
  auto lease = replica_.meta.etcd.leases.find(id);
  bool same = lease != replica_.meta.etcd.leases.end() && lease->second.granted == granted;
  // In another term the lease has its full TTL again.
  if (same && lease_clock_.Left(id, replica_.loop->Now()) == Duration::zero())
    lease_clock_.Set(id, 0, replica_.loop->Now());
}

}  // namespace kvd::shard
