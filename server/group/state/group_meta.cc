#include "server/group/state/group_meta.h"

#include <algorithm>

#include "proto/foundation/encoding/codec.h"
#include "server/group/state/output_codec.h"
#include "server/group/state/shard_codec.h"
#include "server/group/state/transaction_codec.h"
#include "server/storage/layers/layer_set.h"
#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::shard {

using storage::MetaKey;

namespace {

absl::Status Damaged(const char* what) {
  return absl::DataLossError(std::string("the group's record '") + what + "' is malformed");
}

bool DecodeApplied(Reader& r, GroupMeta* meta) {
  meta->applied.index = Index(r.Fixed64());
  meta->applied.term = Term(r.Fixed64());
  meta->clock = Timestamp(r.Fixed64());
  meta->replica = ReplicaId(r.Fixed64());
  return r.Done();
}

bool DecodeEntryIds(Reader& r, EntryIds* ids) {
  while (r.ok() && !r.rest().empty()) {
    Index index(r.Fixed64());
    (*ids)[index] = Term(r.Fixed64());
  }
  return r.ok() && !ids->empty() && ids->begin()->first;
}

constexpr char kShardRecord = 'd';
constexpr char kFinishedRecord = 'f';
constexpr char kOutputRecord = 'o';
constexpr char kOutputOverRecord = 'p';
constexpr char kPreparedRecord = 't';
constexpr char kDecisionRecord = 'u';
constexpr char kDueRecord = 'y';
constexpr char kParkedRecord = 'z';
// Of both: the letter and a number.
constexpr size_t kDueHeadBytes = 1 + sizeof(uint64_t);

struct Record {
  const char* name;
  bool (*decode)(Reader&, GroupMeta*);
};

constexpr Record kRecords[] = {
    {"applied", DecodeApplied},
    {"ingesting", [](Reader& r, GroupMeta* meta) { return DecodeEntryIds(r, &meta->ingesting); }},
    {"standby", [](Reader& r, GroupMeta* meta) { return DecodeStandbyState(r, &meta->standby); }},
    {"hidden",
     [](Reader& r, GroupMeta* meta) {
       meta->hidden = DecodeInterval(r);
       return r.Done();
     }},
    {"config",
     [](Reader& r, GroupMeta* meta) {
       return raft::Configuration::Decode(r.rest(), &meta->applied.configuration);
     }},
    {"safe",
     [](Reader& r, GroupMeta* meta) {
       meta->safe_point = Timestamp(r.Fixed64());
       meta->floor = Timestamp(r.Fixed64());
       return r.Done() && meta->floor >= meta->safe_point;
     }},
    {"closed",
     [](Reader& r, GroupMeta* meta) {
       meta->shards.RestoreClosedBelow(r.Id<OperationId>());
       return r.Done();
     }},
    {"outputs",
     [](Reader& r, GroupMeta* meta) {
       meta->outputs.RestoreClosedBelow(Timestamp(r.Fixed64()));
       return r.Done();
     }},
    {"bulk",
     [](Reader& r, GroupMeta* meta) {
       meta->outputs.RestoreClosedBelow(Timestamp(r.Fixed64()), /*bulk=*/true);
       return r.Done();
     }},
    {"fence",
     [](Reader& r, GroupMeta* meta) {
       meta->fence = r.Id<OperationId>();
       return r.Done();
     }},
    {"expiring",
     [](Reader& r, GroupMeta* meta) {
       meta->expiring.millis = r.Fixed64();
       meta->expiring.wall_ms = r.Fixed64();
       if (!DecodeMarks(r, &meta->expiring.marks)) return false;
       meta->due_from = r.Bytes();
       meta->parked = r.Byte() != 0;
       return r.Done();
     }},
};

std::string NumberedMetaKey(GroupId group, char kind, uint64_t number) {
  std::string key = MetaKey(group, std::string(1, kind));
  Writer(&key).Fixed64(number);
  return key;
}

std::string OutputRecordKey(GroupId group, char kind, const OutputOwner& owner) {
  std::string key = MetaKey(group, std::string(1, kind));
  Writer w(&key);
  w.Fixed64(owner.submitted.value());
  w.Fixed64(owner.job);
  return key;
}

// The records of one kind, of all shards or outputs.
absl::Status LoadAll(const storage::View& view, GroupId group, char kind, GroupMeta* meta) {
  auto it = view.SeekFirst({.lower = MetaKey(group, std::string(1, kind)),
                            .upper = MetaKey(group, std::string(1, static_cast<char>(kind + 1)))});
  for (; it->Valid(); it->Next()) {
    absl::Status taken = meta->Take(it->key().substr(storage::kSpacePrefixBytes), it->value());
    if (!taken.ok()) return taken;
  }
  return it->status();
}

}  // namespace

std::string AppliedKey(GroupId group) { return MetaKey(group, "applied"); }
std::string ConfigurationKey(GroupId group) { return MetaKey(group, "config"); }
std::string SafePointKey(GroupId group) { return MetaKey(group, "safe"); }
std::string HiddenKey(GroupId group) { return MetaKey(group, "hidden"); }

std::string ExpiryKey(GroupId group, Timestamp expiry) {
  return NumberedMetaKey(group, 'x', expiry.value());
}

Timestamp ExpiryOf(std::string_view expiry_key) {
  return Timestamp(Reader(expiry_key.substr(storage::kSpacePrefixBytes + 1)).Fixed64());
}

std::string DueName(uint64_t end_ms, std::string_view key) {
  std::string name(1, kDueRecord);
  Writer(&name).Fixed64(end_ms);
  return name.append(key);
}

uint64_t DueEndOf(std::string_view name) { return Reader(name.substr(1)).Fixed64(); }
std::string_view DueKeyOf(std::string_view name) { return name.substr(kDueHeadBytes); }

std::string ParkedName(ShardId shard, std::string_view key) {
  std::string name(1, kParkedRecord);
  Writer(&name).Fixed64(shard.value());
  return name.append(key);
}

ShardId ParkedShardOf(std::string_view name) { return ShardId(Reader(name.substr(1)).Fixed64()); }
std::string_view ParkedKeyOf(std::string_view name) { return name.substr(kDueHeadBytes); }

absl::StatusOr<GroupMeta> GroupMeta::Load(const storage::View& view, GroupId group) {
  GroupMeta meta;
  for (const Record& record : kRecords) {
    auto bytes = view.Get(MetaKey(group, record.name));
    if (!bytes.ok()) return bytes.status();
    if (!bytes->has_value()) continue;
    absl::Status taken = meta.Take(record.name, **bytes);
    if (!taken.ok()) return taken;
  }
  for (char kind :
       {kShardRecord, kFinishedRecord, kOutputRecord, kOutputOverRecord, kPreparedRecord,
        kDecisionRecord, etcd::Keyspace::kHeadRecord, etcd::Keyspace::kLeaseRecord}) {
    absl::Status loaded = LoadAll(view, group, kind, &meta);
    if (!loaded.ok()) return loaded;
  }
  auto layers = storage::LayerSet::Load(view, group);
  if (!layers.ok()) return layers.status();
  meta.loaded_layers = *std::move(layers);
  return meta;
}

absl::Status GroupMeta::Take(std::string_view name, std::string_view bytes) {
  for (const Record& record : kRecords) {
    if (name != record.name) continue;
    Reader reader(bytes);
    return record.decode(reader, this) ? absl::OkStatus() : Damaged(record.name);
  }
  if (name.starts_with(etcd::Keyspace::kHeadRecord) ||
      name.starts_with(etcd::Keyspace::kLeaseRecord))
    return etcd.Take(name, bytes) ? absl::OkStatus() : Damaged("etcd");
  // Keys of users follow: of any length.
  if (!name.empty() && (name[0] == kDueRecord || name[0] == kParkedRecord)) return absl::OkStatus();
  if (name.size() == 1 + sizeof(uint64_t)) {
    ShardId id(Reader(name.substr(1)).Fixed64());
    if (name[0] == kShardRecord) {
      auto shard = DecodeShard(bytes);
      bool fits = shard && shard->id == id && shards.Restore(*shard);
      return fits ? absl::OkStatus() : Damaged("shard");
    }
    if (name[0] == kFinishedRecord) {
      auto finished = DecodeFinished(bytes);
      if (!finished) return Damaged("finished");
      shards.Restore(id, *finished);
      return absl::OkStatus();
    }
    if (name[0] == kPreparedRecord || name[0] == kDecisionRecord)
      return TakeTransaction(name, bytes);
  }
  if (name.size() == 1 + 2 * sizeof(uint64_t)) return TakeOutput(name, bytes);
  // An expiry ahead, or a record of a later version.
  return absl::OkStatus();
}

absl::Status GroupMeta::TakeTransaction(std::string_view name, std::string_view bytes) {
  uint64_t run = Reader(name.substr(1)).Fixed64();
  if (name[0] == kPreparedRecord) {
    auto part = DecodePreparedPart(bytes);
    if (!part || part->run != run) return Damaged("prepared write");
    transactions.Add(*std::move(part));
  } else {
    auto decision = DecodeTransactionDecision(bytes);
    if (!decision || decision->run != run) return Damaged("decision");
    transactions.Add(*std::move(decision));
  }
  return absl::OkStatus();
}

absl::Status GroupMeta::TakeOutput(std::string_view name, std::string_view bytes) {
  Reader r(name.substr(1));
  OutputOwner owner;
  owner.submitted = Timestamp(r.Fixed64());
  owner.job = r.Fixed64();
  if (name[0] == kOutputRecord) {
    auto record = DecodeOutputRecord(bytes);
    bool fits = record && record->owner == owner && outputs.Restore(*record);
    return fits ? absl::OkStatus() : Damaged("output");
  }
  if (name[0] == kOutputOverRecord) {
    // One byte: written before it was known when.
    bool when = bytes.size() == sizeof(uint64_t);
    if (!when && bytes.size() != 1) return Damaged("finished output");
    outputs.RestoreOver(owner, Timestamp(when ? Reader(bytes).Fixed64() : uint64_t{bytes[0] != 0}));
  }
  return absl::OkStatus();
}

std::string GroupMeta::EncodeApplied() const {
  std::string out;
  Writer w(&out);
  w.Fixed64(applied.index.value());
  w.Fixed64(applied.term.value());
  w.Fixed64(clock.value());
  w.Fixed64(replica.value());
  return out;
}

void GroupMeta::StoreApplied(storage::WriteBatch& batch, GroupId group) const {
  batch.Put(AppliedKey(group), EncodeApplied());
  if (etcd.open()) etcd.StoreHead(batch, group);
}

void GroupMeta::StoreConfiguration(storage::WriteBatch& batch, GroupId group) const {
  batch.Put(ConfigurationKey(group), applied.configuration.Encode());
}

void GroupMeta::StoreIngesting(storage::WriteBatch& batch, GroupId group) const {
  std::string key = MetaKey(group, "ingesting"), out;
  Writer w(&out);
  for (const auto& [index, term] : ingesting) {
    w.Fixed64(index.value());
    w.Fixed64(term.value());
  }
  out.empty() ? batch.Delete(key) : batch.Put(key, out);
}

void GroupMeta::StoreSafePoint(storage::WriteBatch& batch, GroupId group) const {
  std::string out;
  Writer w(&out);
  w.Fixed64(safe_point.value());
  w.Fixed64(floor.value());
  batch.Put(SafePointKey(group), out);
}

void GroupMeta::StoreShards(const StepEffect& effect, storage::WriteBatch& batch,
                            GroupId group) const {
  for (ShardId id : effect.changed) {
    std::string key = NumberedMetaKey(group, kShardRecord, id.value());
    const ShardDescriptor* shard = shards.Find(id);
    shard != nullptr ? batch.Put(key, Encode(*shard)) : batch.Delete(key);
  }
  for (ShardId id : effect.told) {
    std::string key = NumberedMetaKey(group, kFinishedRecord, id.value());
    auto finished = shards.finished().find(id);
    finished != shards.finished().end() ? batch.Put(key, Encode(finished->second))
                                        : batch.Delete(key);
  }
  std::string closed;
  Writer(&closed).Varint(shards.closed_below());
  batch.Put(MetaKey(group, "closed"), closed);
}

namespace {

std::string EncodeTime(Timestamp time) {
  std::string out;
  Writer(&out).Fixed64(time.value());
  return out;
}

}  // namespace

void GroupMeta::StoreOutputs(const OutputEffect& effect, storage::WriteBatch& batch,
                             GroupId group) const {
  for (const OutputOwner& owner : effect.changed) {
    std::string key = OutputRecordKey(group, kOutputRecord, owner);
    const OutputRecord* record = outputs.Find(owner);
    record != nullptr ? batch.Put(key, Encode(*record)) : batch.Delete(key);
  }
  for (const OutputOwner& owner : effect.told) {
    std::string key = OutputRecordKey(group, kOutputOverRecord, owner);
    auto over = outputs.over().find(owner);
    over != outputs.over().end() ? batch.Put(key, EncodeTime(over->second)) : batch.Delete(key);
  }
  if (!effect.closed) return;
  batch.Put(MetaKey(group, "outputs"), EncodeTime(outputs.closed_below()));
  if (Timestamp bulk = outputs.closed_below(/*bulk=*/true))
    batch.Put(MetaKey(group, "bulk"), EncodeTime(bulk));
}

void GroupMeta::StorePrepared(uint64_t run, storage::WriteBatch& batch, GroupId group) const {
  std::string key = NumberedMetaKey(group, kPreparedRecord, run);
  auto part = transactions.parts().find(run);
  part != transactions.parts().end() ? batch.Put(key, Encode(part->second)) : batch.Delete(key);
}

void GroupMeta::StoreDecision(uint64_t run, storage::WriteBatch& batch, GroupId group) const {
  std::string key = NumberedMetaKey(group, kDecisionRecord, run);
  auto decision = transactions.decisions().find(run);
  decision != transactions.decisions().end() ? batch.Put(key, Encode(decision->second))
                                             : batch.Delete(key);
}

void GroupMeta::StoreFence(storage::WriteBatch& batch, GroupId group) const {
  std::string out;
  Writer(&out).Varint(fence);
  batch.Put(MetaKey(group, "fence"), out);
}

void GroupMeta::StoreDue(storage::WriteBatch& batch, GroupId group, uint64_t end_ms,
                         std::string_view key) const {
  // A record at or before expiring.millis would lie before due_from, where nobody looks.
  batch.Put(MetaKey(group, DueName(std::max(end_ms, expiring.millis + 1), key)), "");
}

void GroupMeta::StoreStandby(storage::WriteBatch& batch, GroupId group) const {
  batch.Put(MetaKey(group, "standby"), Encode(standby));
}

void GroupMeta::StoreHidden(storage::WriteBatch& batch, GroupId group) const {
  std::string out;
  Writer w(&out);
  EncodeInterval(w, hidden);
  hidden.empty() ? batch.Delete(HiddenKey(group)) : batch.Put(HiddenKey(group), out);
}

void GroupMeta::StoreExpiring(storage::WriteBatch& batch, GroupId group) const {
  std::string out;
  Writer w(&out);
  w.Fixed64(expiring.millis);
  w.Fixed64(expiring.wall_ms);
  EncodeMarks(w, expiring.marks);
  w.Bytes(due_from);
  w.Byte(parked ? 1 : 0);
  batch.Put(MetaKey(group, "expiring"), out);
}

absl::StatusOr<Timestamp> DurableSafePoint(const storage::Engine& engine, GroupId group) {
  auto bytes = engine.GetPersisted(SafePointKey(group));
  return bytes.ok() ? DecodeSafePoint(*bytes) : bytes.status();
}

std::vector<TimeInterval> DurableDiscarded(const storage::Engine& engine, GroupId group) {
  auto bytes = engine.GetPersisted(MetaKey(group, "standby"));
  if (bytes.ok() && !bytes->has_value()) return {};
  StandbyState state;
  Reader reader(bytes.ok() ? std::string_view(**bytes) : std::string_view());
  if (DecodeStandbyState(reader, &state)) return state.discarded;
  return {{Timestamp(), kTimestampMax}};
}

// The applied index is read first, so that a flush between the reads cannot hide an entry.
absl::StatusOr<Index> ReadDurableIndex(const storage::Engine& engine, GroupId group) {
  auto bytes = engine.GetPersisted(AppliedKey(group));
  auto applied = bytes.ok() ? DecodeAppliedIndex(*bytes) : bytes.status();
  if (!applied.ok()) return applied;
  bytes = engine.GetPersisted(MetaKey(group, "ingesting"));
  if (!bytes.ok()) return bytes.status();
  if (!bytes->has_value()) return applied;
  Reader reader(**bytes);
  EntryIds ids;
  if (!DecodeEntryIds(reader, &ids)) return Damaged("ingesting");
  return std::min(*applied, ids.begin()->first - 1);
}

absl::StatusOr<Index> DecodeAppliedIndex(const std::optional<std::string>& bytes) {
  if (!bytes.has_value()) return Index();
  Reader reader(*bytes);
  Index index(reader.Fixed64());
  if (!reader.ok()) return Damaged("applied");
  return index;
}

absl::StatusOr<Timestamp> DecodeSafePoint(const std::optional<std::string>& bytes) {
  if (!bytes.has_value()) return Timestamp();
  Reader reader(*bytes);
  Timestamp safe_point(reader.Fixed64());
  (void)reader.Fixed64();  // the floor
  if (!reader.Done()) return Damaged("safe");
  return safe_point;
}

}  // namespace kvd::shard
