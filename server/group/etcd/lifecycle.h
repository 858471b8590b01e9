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

}  // namespace kvd::etcd
