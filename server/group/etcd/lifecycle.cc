#include "server/group/etcd/lifecycle.h"

#include <algorithm>

#include "server/group/etcd/stamp.h"
#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::etcd {

void OpenKeyspace(Timestamp now, Keyspace* keyspace) {
  if (keyspace->open()) return;
  keyspace->revision = kFirstRevision;
  keyspace->events_from = kFirstRevision + 1;
  keyspace->oldest_at = now;
}

bool ConfigureKeyspace(const KeyspaceSpec& spec, bool continues_revisions, GroupId group,
                       Timestamp now, Keyspace* keyspace, storage::WriteBatch* batch) {
  if (spec.version <= keyspace->spec.version) return false;
  bool restarts = spec.id != keyspace->spec.id;
  if (restarts && keyspace->open()) {
    keyspace->spec.deleted = true;
    if (keyspace->purging()) return false;
    std::string leases = storage::MetaKey(group, {&Keyspace::kLeaseRecord, 1});
    batch->DeleteRange(leases, PrefixEnd(leases));
    batch->DeleteRange(EventKey(group, 0, 0), EventKey(group, keyspace->revision + 1, 0));
    // A watch of the earlier keyspace resumes at most one revision above its last one.
    int64_t revision = keyspace->revision + 2;
    *keyspace = {.index = {.started = true, .complete_at = now}};
    if (continues_revisions) {
      keyspace->revision = keyspace->compacted = revision;
      keyspace->events_from = revision + 1;
      keyspace->oldest_at = now;
    }
  }
  // A recovered controller may have lost the deletion, which cannot be undone.
  bool deleted = keyspace->spec.deleted || spec.deleted;
  keyspace->spec = spec;
  keyspace->spec.deleted = deleted;
  keyspace->prefix = EtcdPrefixOf(spec.name);
  OpenKeyspace(now, keyspace);
  return restarts;
}

void FollowKeyspace(int64_t revision, Timestamp at, Keyspace* keyspace) {
  keyspace->compacted = keyspace->revision = std::max(keyspace->revision, revision);
  keyspace->events_from = keyspace->revision + 1;
  keyspace->oldest_at = at;
  keyspace->index = {};
  keyspace->unlinked = true;
  // The controller deletes a standby's keyspace only after the primary's deletes have arrived.
  if (keyspace->purging()) keyspace->purged_at = at;
}

void PromoteKeyspace(GroupId group, Timestamp promoted, Timestamp now, Keyspace* keyspace,
                     storage::WriteBatch* batch) {
  auto [begin, end] = storage::VersionBounds(
      group, {std::string(kIndexPrefix), PrefixEnd(std::string(kIndexPrefix))});
  batch->DeleteRange(begin, end);
  batch->DeleteRange(EventKey(group, 0, 0), EventKey(group, INT64_MAX, 0));
  DropLinks(group, *batch);
  FollowKeyspace(std::max(keyspace->revision + 1, RevisionAboveAllAt(MillisOf(promoted))), now,
                 keyspace);
}

}  // namespace kvd::etcd
