#include "server/group/etcd/keyspace.h"

#include "proto/types/etcd_keyspace.h"
#include "proto/util/codec.h"
#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::etcd {
namespace {

constexpr char kLinkRecord = 'K';
constexpr char kEventRecord = 'R';

std::string NumberedKey(GroupId group, char kind, int64_t number) {
  std::string key = storage::MetaKey(group, {&kind, 1});
  Writer(&key).Fixed64(static_cast<uint64_t>(number));
  return key;
}

}  // namespace

bool Keyspace::Take(std::string_view name, std::string_view bytes) {
  Reader r(bytes);
  Reader id(name.substr(1));
  if (name[0] == kLeaseRecord) {
    LeaseRecord& lease = leases[static_cast<int64_t>(id.Fixed64())];
    lease.ttl_s = r.SignedVarint();
    lease.granted = Timestamp(r.Fixed64());
  } else {
    revision = r.SignedVarint();
    compacted = r.SignedVarint();
    events_from = r.SignedVarint();
    oldest_at = Timestamp(r.Fixed64());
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
  record.at = Timestamp(r.Fixed64());
  record.key = r.Bytes();
  record.replaced = r.rest();
  if (!name.Done() || !r.ok()) return std::nullopt;
  return record;
}

void Relink(GroupId group, std::string_view key, int64_t from, int64_t to,
            storage::WriteBatch& batch) {
  if (from == to) return;
  key.remove_prefix(kEtcdPrefix.size());
  if (from != 0) batch.Delete(LeaseLinkKey(group, from, key));
  if (to != 0) batch.Put(LeaseLinkKey(group, to, key), "");
}

void NextRevision::Add(std::string_view key, std::string_view replaced) {
  keyspace_->revision = number_;
  std::string out;
  Writer w(&out);
  w.Fixed64(at_.value());
  w.Bytes(key.substr(kEtcdPrefix.size()));
  w.Raw(replaced);
  batch_->Put(EventKey(group_, number_, changes_++), out);
}

}  // namespace kvd::etcd
