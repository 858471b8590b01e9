// The replicated state of etcd's keyspace beside its versions, in the meta space of its group.
// Numbers in names are big-endian; keys are without kvd's prefix. Pure.
//
//   meta "E"                         the fields of Keyspace, but for the leases
//   meta "L" lease (8 B)             its time to live in seconds, the timestamp of its grant; from
//                                    cluster version 25, if it has one: its owner, credential (8 B)
//   meta "K" lease (8 B) key         the key has this lease
//   meta "R" revision (8 B) n (4 B)  the revision's n-th change: timestamp (8 B), key (length and
//                                    bytes), and the version if a later change of the same revision
//                                    has replaced it. With a key index, 0xFF and the index's
//                                    dead_bytes (varint) before the change come first
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "proto/foundation/base/ids.h"
#include "proto/foundation/base/share.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/timestamp.h"
#include "server/group/etcd/key_index.h"
#include "server/storage/engine/engine.h"

namespace kvd::etcd {

struct LeaseRecord {
  int64_t ttl_s = 0;
  Timestamp granted;
  std::string owner = {};   // empty: none
  uint64_t credential = 0;  // of the owner, at the grant
};

// The most leases of one owner, and of all if they have none.
inline constexpr size_t kLeasesMax = 2'000'000;

struct Keyspace {
  static constexpr char kHeadRecord = 'E';
  static constexpr char kLeaseRecord = 'L';

  int64_t revision = 0;    // 0: the group is an ordinary one
  int64_t compacted = -1;  // earlier revisions can't be read
  Timestamp oldest_at;     // of the oldest revision that can
  // The first revision that has "R" records, or will have.
  int64_t events_from = 0;
  std::map<int64_t, LeaseRecord> leases;       // changed by AddLease and EraseLease
  std::map<std::string, size_t> lease_counts;  // by owner

  // From cluster version 11 on.
  KeyspaceSpec spec;
  std::string prefix{kEtcdPrefix};  // follows from the name
  KeyIndex index;
  // Not 0: it is deleted and has no live key, and no version is above this timestamp.
  Timestamp purged_at;
  // From cluster version 20 on: the keys were copied from a primary, and the "K" records are
  // incomplete until the index is built.
  bool unlinked = false;

  bool open() const { return revision != 0; }
  bool purging() const { return spec.deleted && !purged_at; }
  // Whether it is deleted, and no read can see any of its versions.
  bool HasExpired(Timestamp safe_point) const { return purged_at && safe_point >= purged_at; }
  // OK if it serves requests for this keyspace; otherwise etcd's error.
  absl::Status CheckServes(const std::string& name, uint64_t id) const;
  // The history above must be kept: it has the changes of the oldest revision, too.
  Timestamp pin() const {
    return open() && !purged_at ? Timestamp(oldest_at.value() - 1) : kTimestampMax;
  }

  // Returns false if the lease exists already.
  bool AddLease(int64_t id, LeaseRecord lease);
  void EraseLease(int64_t id);
  // The owner's leases, and its share of `capacity`.
  Holding HoldingOf(const std::string& owner, size_t capacity) const;

  // Takes over an "E" or "L" record. False if it is malformed.
  bool Take(std::string_view name, std::string_view bytes);
  void StoreHead(storage::WriteBatch& batch, GroupId group) const;
  // Deletes the record if there is no such lease.
  void StoreLease(int64_t id, storage::WriteBatch& batch, GroupId group) const;
};

// Engine keys. An empty `key` gives the prefix of all "K" records of the lease.
std::string LeaseLinkKey(GroupId group, int64_t lease, std::string_view key);
std::string EventKey(GroupId group, int64_t revision, uint32_t index);

// An "R" record. The views point into the pair that it was decoded from.
struct EventRecord {
  int64_t revision = 0;
  uint32_t index = 0;
  uint64_t dead_bytes = 0;
  Timestamp at;
  std::string_view key;
  std::string_view replaced;  // an encoded version; empty: the engine has it at `at`
};
std::optional<EventRecord> DecodeEvent(std::string_view engine_key, std::string_view value);

// Deletes all "K" records.
void DropLinks(GroupId group, storage::WriteBatch& batch);
// Moves a key, which has kvd's prefix, from one lease to another; 0: none.
void Relink(GroupId group, std::string_view key, int64_t from, int64_t to,
            storage::WriteBatch& batch);

// Writes the "R" records of the next revision. The first change raises the keyspace's revision.
class NextRevision {
 public:
  // Both outlive it.
  NextRevision(GroupId group, Keyspace* keyspace, Timestamp at, storage::WriteBatch* batch)
      : group_(group),
        keyspace_(keyspace),
        at_(at),
        batch_(batch),
        number_(keyspace->revision + 1) {}

  int64_t number() const { return number_; }
  // Also calls KeyIndex::Add. `replaced`: a later change of the revision has the same key.
  void Add(std::string_view key, const storage::Version& version, uint64_t bytes_before,
           bool replaced = false);

 private:
  const GroupId group_;
  Keyspace* const keyspace_;
  const Timestamp at_;
  storage::WriteBatch* const batch_;
  const int64_t number_;
  uint32_t changes_ = 0;
};

}  // namespace kvd::etcd
