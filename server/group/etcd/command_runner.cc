#include "server/group/etcd/command_runner.h"

#include <algorithm>
#include <set>

#include "proto/foundation/encoding/crc32c.h"
#include "server/group/etcd/errors.h"
#include "server/group/etcd/lifecycle.h"

namespace kvd::etcd {
namespace {

using Command = wire::EtcdCommand;

absl::Status CheckRoom(const Keyspace& keyspace, size_t more) {
  if (keyspace.leases.size() + more <= kLeasesMax) return absl::OkStatus();
  return Exhausted(absl::StrCat("there may be ", kLeasesMax, " leases at most"));
}

}  // namespace

absl::Status CommandRunner::Plan() {
  if (command_.has_open() || command_.has_configure()) return absl::OkStatus();
  if (command_.has_pass()) return pass_.Plan(&transaction_);
  absl::Status serves = reader_.keyspace().CheckServes(command_.keyspace(), command_.keyspace_id());
  if (!serves.ok()) return serves;
  switch (command_.command_case()) {
    case Command::kOperation:
      return transaction_.Run(command_.operation(), answer_.mutable_operation());
    case Command::kCompact: return PlanCompact(command_.compact().revision());
    case Command::kGrant: return PlanGrant(command_.grant());
    case Command::kRevoke: return PlanRevoke(command_.revoke());
    case Command::kLoad: return PlanLoad(command_.load());
    default: return Invalid("the command holds no request");
  }
}

absl::Status CommandRunner::PlanCompact(int64_t revision) {
  const Keyspace& keyspace = reader_.keyspace();
  if (revision <= keyspace.compacted) {
    // The source of an import still had this revision, so its clients expect no error.
    bool imported =
        keyspace.compacted > kFirstRevision && keyspace.events_from > keyspace.compacted;
    return imported ? absl::OkStatus() : Compacted();
  }
  auto at = reader_.TimestampOf(std::max(revision, kFirstRevision));
  if (!at.ok()) return at.status();
  compacted_at_ = *at;
  auto dead = reader_.DeadBytesAt(std::max(revision, kFirstRevision));
  compacted_bytes_ = dead.value_or(0);
  return dead.status();
}

absl::Status CommandRunner::PlanGrant(const etcdserverpb::LeaseGrantRequest& grant) {
  if (reader_.keyspace().leases.contains(grant.id())) return Unfit("lease already exists");
  answer_.mutable_lease()->set_id(grant.id());
  answer_.mutable_lease()->set_ttl(grant.ttl());
  // The leader has checked the share of an owner.
  return command_.lease_owner().empty() ? CheckRoom(reader_.keyspace(), 1) : absl::OkStatus();
}

absl::Status CommandRunner::PlanRevoke(const Command::Revoke& revoke) {
  const Keyspace& keyspace = reader_.keyspace();
  auto lease = keyspace.leases.find(revoke.id());
  if (lease == keyspace.leases.end()) return LeaseNotFound();
  if (revoke.granted() != 0 && revoke.granted() != lease->second.granted.value())
    return LeaseNotFound();
  absl::Status sized;
  absl::Status scanned = reader_.ScanLease(revoke.id(), [&](std::string_view key) {
    // Continues after a failure, so that one attempt finds all missing blocks.
    auto bytes = reader_.IndexedBytesOf(key);
    sized.Update(bytes.status());
    transaction_.Add({StoredKey(reader_.prefix(), key),
                      {keyspace.revision + 1},
                      "",
                      revoke.id(),
                      bytes.value_or(0)});
    return true;
  });
  return scanned.ok() ? sized : scanned;
}

absl::Status CommandRunner::PlanLoad(const v1::LoadRequest& load) {
  // Each load moves the timestamp of the oldest revision on.
  Timestamp token = reader_.keyspace().oldest_at;
  bool applies = load.token() == 0 || load.token() == token.value();
  answer_.mutable_load()->set_applied(applies);
  answer_.mutable_load()->set_token((applies ? reader_.now() : token).value());
  if (!applies) return absl::OkStatus();
  std::set<int64_t> granted = {0};
  for (const auto& lease : load.leases()) granted.insert(lease.id());
  for (const mvccpb::Event& event : load.events()) {
    const mvccpb::KeyValue& kv = event.kv();
    std::string key = StoredKey(reader_.prefix(), kv.key());
    auto change = transaction_.BeginChange(key);
    if (!change.ok()) return change.status();
    if (event.type() == mvccpb::Event::DELETE) {
      change->stamp = {load.revision()};
      if (change->bytes_before != 0) transaction_.Add(*std::move(change));
      continue;
    }
    if (!granted.contains(kv.lease()) && !reader_.keyspace().leases.contains(kv.lease()))
      return LeaseNotFound();
    change->stamp = {kv.mod_revision(), kv.create_revision(), kv.version(), kv.lease()};
    change->value = kv.value();
    transaction_.Add(*std::move(change));
  }
  return CheckRoom(reader_.keyspace(), granted.size() - 1);
}

void CommandRunner::Grant(const etcdserverpb::LeaseGrantRequest& grant, Keyspace* keyspace,
                          storage::WriteBatch* batch) const {
  keyspace->AddLease(grant.id(), {grant.ttl(), reader_.now(), command_.lease_owner(),
                                  command_.lease_credential()});
  keyspace->StoreLease(grant.id(), *batch, reader_.group());
}

void CommandRunner::DropEvents(int64_t revision, Keyspace* keyspace,
                               storage::WriteBatch* batch) const {
  if (revision <= keyspace->events_from) return;
  // A deleted range slows iterators until the next flush, also if it held nothing.
  if (keyspace->events_from <= keyspace->revision) {
    batch->DeleteRange(EventKey(reader_.group(), keyspace->events_from, 0),
                       EventKey(reader_.group(), revision, 0));
  }
  keyspace->events_from = revision;
}

void CommandRunner::CommitRecords(Keyspace* keyspace, storage::WriteBatch* batch) const {
  switch (command_.command_case()) {
    case Command::kOpen: return OpenKeyspace(reader_.now(), keyspace);
    case Command::kPass: return pass_.Commit(keyspace, batch);
    case Command::kCompact:
      if (command_.compact().revision() <= keyspace->compacted) return;
      keyspace->compacted = command_.compact().revision();
      keyspace->index.compacted_bytes = compacted_bytes_;
      keyspace->oldest_at = compacted_at_;
      return DropEvents(keyspace->compacted, keyspace, batch);
    case Command::kGrant: return Grant(command_.grant(), keyspace, batch);
    case Command::kRevoke:
      keyspace->EraseLease(command_.revoke().id());
      return keyspace->StoreLease(command_.revoke().id(), *batch, reader_.group());
    case Command::kLoad: {
      if (!answer_.load().applied()) return;
      for (const auto& lease : command_.load().leases()) Grant(lease, keyspace, batch);
      int64_t revision = std::max(keyspace->revision, command_.load().revision());
      DropEvents(revision + 1, keyspace, batch);
      keyspace->revision = keyspace->compacted = revision;
      keyspace->index.compacted_bytes = keyspace->index.dead_bytes;
      keyspace->oldest_at = reader_.now();
      return;
    }
    default: return;
  }
}

bool CommandRunner::Commit(
    Keyspace* keyspace, storage::WriteBatch* batch,
    absl::FunctionRef<void(const std::string&, const storage::Version&)> put) {
  if (command_.has_configure()) {
    Reader r(command_.configure());
    KeyspaceSpec spec = KeyspaceSpec::Decode(r);
    // From cluster version 15, one byte follows the definition.
    return !ConfigureKeyspace(spec, /*continues_revisions=*/!r.Done(), reader_.group(),
                              reader_.now(), keyspace, batch);
  }
  NextRevision revision(reader_.group(), keyspace, reader_.now(), batch);
  bool all_events = !answer_.load().applied();
  for (const Change& change : changes()) {
    std::string stamp = change.stamp.Encode();
    storage::Version version{.kind = storage::VersionKind::kTombstone, .stamp = stamp};
    if (change.stamp.exists()) {
      version.kind = storage::VersionKind::kValue;
      version.crc32c = ValueChecksum(change.key, change.value);
      version.value = change.value;
    }
    Relink(reader_.group(), change.key, change.lease_before, change.stamp.lease, *batch);
    if (command_.has_load() || command_.has_pass()) {
      keyspace->index.Add(reader_.group(), change.key, reader_.now(), version, change.bytes_before,
                          batch);
    } else {
      revision.Add(change.key, version, change.bytes_before, change.replaced);
    }
    if (change.replaced) {
      all_events = false;
    } else {
      put(change.key, version);
    }
  }
  CommitRecords(keyspace, batch);
  answer_.set_revision(keyspace->revision);
  return all_events;
}

}  // namespace kvd::etcd
