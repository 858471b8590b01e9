#include "server/group/handlers/etcd_handler.h"

#include "kvd/internal/v1/etcd.pb.h"
#include "proto/types/cluster_identity.h"
#include "server/group/etcd/errors.h"
#include "server/group/etcd/key_pass.h"

namespace kvd::shard {

absl::StatusOr<CommandResult> EtcdHandler::Execute(const Command& command,
                                                   const EntryContext& entry) {
  const bool unlinked = replica_.meta.etcd.unlinked;
  auto result = replica_.RunExecutor(
      entry, [&](Executor& executor) { return executor.Etcd(command, entry.timestamp); });
  // After a promotion, every lease gets its full TTL once its keys are known.
  if (unlinked && !replica_.meta.etcd.unlinked) lease_clock_ = {};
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
  const KeyspaceSpec& spec = replica_.meta.etcd.spec;
  if (!replica_.meta.standby.writable() || replica_.meta.etcd.unlinked) {
    lease_clock_ = {};
    return;
  }
  if (!replica_.meta.etcd.open() || spec.deleted) return;
  for (int i = 0; i < kRevokesMax && replica_.ready(); ++i) {
    std::optional<int64_t> id = lease_clock().TakeEnded(replica_.loop->Now());
    if (!id) return;
    auto lease = replica_.meta.etcd.leases.find(*id);
    if (lease == replica_.meta.etcd.leases.end()) continue;
    Timestamp granted = lease->second.granted;
    internal::v1::EtcdCommand revoke;
    if (spec.named()) revoke.set_keyspace(spec.name);
    revoke.set_keyspace_id(spec.id);
    revoke.mutable_revoke()->set_id(*id);
    revoke.mutable_revoke()->set_granted(granted.value());
    // A revoke that was rejected, for a lock or for a full disk, is due again.
    auto retry = [this, id = *id, granted](const auto&) { RetryRevoke(id, granted); };
    log_->Submit(Wrap(revoke), Posted(replica_.loop, replica_.lifetime.Bind(retry)));
  }
}

void EtcdHandler::RetryRevoke(int64_t id, Timestamp granted) {
  auto lease = replica_.meta.etcd.leases.find(id);
  bool same = lease != replica_.meta.etcd.leases.end() && lease->second.granted == granted;
  // In another term the lease has its full TTL again.
  if (same && lease_clock_.Left(id, replica_.loop->Now()) == Duration::zero())
    lease_clock_.Set(id, 0, replica_.loop->Now());
}

bool EtcdHandler::IsPassDue() const {
  return replica_.cluster_version >= kKeyspacesClusterVersion && replica_.meta.standby.writable() &&
         etcd::KeyPass::IsDue(replica_.meta.etcd);
}

std::optional<Command> EtcdHandler::NextTask(Timestamp /*now*/) {
  // The index can wait for free space; the purge frees space.
  bool waits = replica_.disk->state() != DiskState::kOk && !replica_.meta.etcd.spec.deleted;
  if (!IsPassDue() || waits) return std::nullopt;
  etcd::KeyspaceReader reader(replica_.engine, replica_.group, &replica_.meta.etcd, nullptr,
                              replica_.meta.clock);
  absl::StatusOr<etcd::KeyPass::Page> page;
  if (!page_look_up_.Try(replica_.loop_disk, [&] { page = etcd::KeyPass::NextPage(reader); }))
    return std::nullopt;
  if (!page.ok()) {
    replica_.Unread(page.status());
    return std::nullopt;
  }
  internal::v1::EtcdCommand command;
  *command.mutable_pass() = *std::move(page);
  return Wrap(command);
}

Command EtcdHandler::Wrap(const internal::v1::EtcdCommand& command) {
  return {.kind = CommandKind::kEtcd,
          .payload = command.SerializeAsString(),
          .etcd = std::make_shared<internal::v1::EtcdCommand>(command)};
}

absl::Status EtcdHandler::CheckAdmitted(const etcd::Keyspace& keyspace, const Command& command) {
  const KeyspaceSpec& spec = keyspace.spec;
  if (!spec.named() || !AddsData(command)) return absl::OkStatus();
  bool of_etcd = command.kind == CommandKind::kEtcd;
  if (spec.deleted) {
    if (of_etcd) return keyspace.CheckServes(command.etcd->keyspace(), command.etcd->keyspace_id());
    return absl::FailedPreconditionError(absl::StrCat(
        "the prefix ", keyspace.prefix,
        " belongs to a deleted etcd keyspace; to write there: kvctl etcd keyspace create ",
        spec.name));
  }
  for (const auto* operations : {&command.operations, &command.otherwise}) {
    for (const Operation& op : *operations) {
      if (op.leased) return etcd::ForeignLease(op.key);
    }
  }
  if (!spec.IsFull(keyspace.index.bytes())) return absl::OkStatus();
  if (of_etcd && !command.etcd->has_load()) return etcd::NoSpace();
  return absl::ResourceExhaustedError(
      absl::StrCat("etcd keyspace ", spec.name, " has ", keyspace.index.bytes(),
                   " bytes, and its quota is ", spec.quota_bytes,
                   ": compact it, or run kvctl etcd keyspace set ", spec.name, " --quota SIZE"));
}

}  // namespace kvd::shard
