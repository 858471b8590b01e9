#include "server/group/etcd/keyspace.h"

#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/names/user_names.h"
#include "proto/types/etcd_keyspace.h"
#include "server/group/etcd/errors.h"
#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::etcd {
namespace {

constexpr char kLinkRecord = 'K';
constexpr char kEventRecord = 'R';
// No timestamp begins with this byte.
constexpr char kDeadBytesMark = '\xff';

std::string NumberedKey(GroupId group, char kind, int64_t number) {
  std::string key = storage::MetaKey(group, {&kind, 1});
  Writer(&key).Fixed64(static_cast<uint64_t>(number));
  return key;
}

}  // namespace

absl::Status Keyspace::CheckServes(const std::string& name, uint64_t id) const {
  // An outdated shard map can route a request to the group of another keyspace.
  if (!open() || id > spec.id || (spec.named() && name != spec.name)) return NotOpen();
  return id < spec.id || spec.deleted ? NoKeyspace(name) : absl::OkStatus();
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): try_emplace moves it.
bool Keyspace::AddLease(int64_t id, LeaseRecord lease) {
  const auto [entry, added] = leases.try_emplace(id, std::move(lease));
  if (added) ++lease_counts[entry->second.owner];
  return added;
}

void Keyspace::EraseLease(int64_t id) {
  const auto lease = leases.extract(id);
  if (lease && --lease_counts.at(lease.mapped().owner) == 0)
    lease_counts.erase(lease.mapped().owner);
}

Holding Keyspace::HoldingOf(const std::string& owner, size_t capacity) const {
  const size_t own = lease_counts.contains(owner) ? lease_counts.at(owner) : 0;
  return {
      owner.empty() && spec.named() ? "keyspace:" + spec.name : HolderOfUser(NameOfOwner(owner)),
      "etcd-leases", own, LeaseShareOf(capacity, leases.size() - own, kLeasesMax)};
}

bool Keyspace::Take(std::string_view name, std::string_view bytes) {
  Reader r(bytes);
  Reader id(name.substr(1));
  if (name[0] == kLeaseRecord) {
    LeaseRecord lease{.ttl_s = r.SignedVarint(), .granted = Timestamp(r.Fixed64())};
    if (r.ok() && !r.Done()) {
      lease.owner = r.Bytes();
      lease.credential = r.Fixed64();
    }
    const auto number = static_cast<int64_t>(id.Fixed64());
    EraseLease(number);
    AddLease(number, std::move(lease));
  } else {
    revision = r.SignedVarint();
    compacted = r.SignedVarint();
    events_from = r.SignedVarint();
    oldest_at = Timestamp(r.Fixed64());
    if (r.ok() && !r.Done()) {
      spec = KeyspaceSpec::Decode(r);
      prefix = EtcdPrefixOf(spec.name);
      index = KeyIndex::Decode(r);
      purged_at = Timestamp(r.Fixed64());
      unlinked = r.ok() && !r.Done() && r.Byte() != 0;
    }
  }
  return r.Done() && id.Done();
}

void Keyspace::StoreHead(storage::WriteBatch& batch, GroupId group) const {
  std::string out;
  Writer w(&out);
  w.SignedVarint(revision);
  w.SignedVarint(compacted);
  w.SignedVarint(events_from);
  w.Fixed64(oldest_at.value());
  if (spec.named() || index.started || unlinked) {
    spec.Encode(w);
    index.Encode(w);
    w.Fixed64(purged_at.value());
    if (unlinked) w.Byte(1);
  }
  batch.Put(storage::MetaKey(group, {&kHeadRecord, 1}), out);
}

void Keyspace::StoreLease(int64_t id, storage::WriteBatch& batch, GroupId group) const {
  std::string key = NumberedKey(group, kLeaseRecord, id);
  auto lease = leases.find(id);
  if (lease == leases.end()) return batch.Delete(key);
  std::string out;
  Writer w(&out);
  w.SignedVarint(lease->second.ttl_s);
  w.Fixed64(lease->second.granted.value());
  if (!lease->second.owner.empty()) {
    w.Bytes(lease->second.owner);
    w.Fixed64(lease->second.credential);
  }
  batch.Put(key, out);
}

std::string LeaseLinkKey(GroupId group, int64_t lease, std::string_view key) {
  return NumberedKey(group, kLinkRecord, lease).append(key);
}

std::string EventKey(GroupId group, int64_t revision, uint32_t index) {
  std::string key = NumberedKey(group, kEventRecord, revision);
  Writer(&key).Fixed32(index);
  return key;
}

std::optional<EventRecord> DecodeEvent(std::string_view engine_key, std::string_view value) {
  Reader name(engine_key);
  name.Raw(storage::kSpacePrefixBytes + 1);
  Reader r(value);
  EventRecord record;
  record.revision = static_cast<int64_t>(name.Fixed64());
  record.index = name.Fixed32();
  if (value.starts_with(kDeadBytesMark)) {
    r.Raw(1);
    record.dead_bytes = r.Varint();
  }
  record.at = Timestamp(r.Fixed64());
  record.key = r.Bytes();
  record.replaced = r.rest();
  if (!name.Done() || !r.ok()) return std::nullopt;
  return record;
}

void DropLinks(GroupId group, storage::WriteBatch& batch) {
  const std::string first = storage::MetaKey(group, {&kLinkRecord, 1});
  batch.DeleteRange(first, PrefixEnd(first));
}

void Relink(GroupId group, std::string_view key, int64_t from, int64_t to,
            storage::WriteBatch& batch) {
  if (from == to) return;
  key = WithoutEtcdPrefix(key);
  if (from != 0) batch.Delete(LeaseLinkKey(group, from, key));
  if (to != 0) batch.Put(LeaseLinkKey(group, to, key), "");
}

void NextRevision::Add(std::string_view key, const storage::Version& version, uint64_t bytes_before,
                       bool replaced) {
  keyspace_->revision = number_;
  std::string out;
  Writer w(&out);
  if (keyspace_->index.started) {
    w.Raw({&kDeadBytesMark, 1});
    w.Varint(keyspace_->index.dead_bytes);
  }
  w.Fixed64(at_.value());
  w.Bytes(WithoutEtcdPrefix(key));
  if (replaced) w.Raw(storage::Encode(version));
  batch_->Put(EventKey(group_, number_, changes_++), out);
  keyspace_->index.Add(group_, key, at_, version, bytes_before, batch_);
}

}  // namespace kvd::etcd
