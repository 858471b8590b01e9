// Opens a keyspace, and applies the controller's definitions to it. Deterministic.
#pragma once

#include "server/group/etcd/keyspace.h"

namespace kvd::etcd {

// Does nothing if the keyspace is open.
void OpenKeyspace(Timestamp now, Keyspace* keyspace);

// Ignores an outdated definition. One with a new ID first deletes the present keyspace, and takes
// effect only when it is applied again after the purge. Returns true if a new keyspace begins.
// With `continues_revisions`, its revisions lie above those of the keyspace that it replaces.
bool ConfigureKeyspace(const KeyspaceSpec& spec, bool continues_revisions, GroupId group,
                       Timestamp now, Keyspace* keyspace, storage::WriteBatch* batch);

// Has a standby's keyspace serve reads at `at`, with at least this revision. It has no history of
// revisions, no index and no links.
void FollowKeyspace(int64_t revision, Timestamp at, Keyspace* keyspace);
// Raises the revision above all that the former primary can have issued until `promoted`, and has a
// pass rebuild the index and the links.
void PromoteKeyspace(GroupId group, Timestamp promoted, Timestamp now, Keyspace* keyspace,
                     storage::WriteBatch* batch);

}  // namespace kvd::etcd
