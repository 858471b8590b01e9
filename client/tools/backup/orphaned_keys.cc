#include "client/tools/backup/orphaned_keys.h"

#include <algorithm>

#include "client/tools/backup/source.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/lease_records.h"
#include "proto/types/own_keys.h"

namespace kvd::backup {

// A key and its record are written atomically, and the records follow all keys in the scan. A
// record is therefore missing only if it was lost, or if its key has changed since it was read.
absl::StatusOr<OrphanedKeys> FindOrphanedKeys(client::AnyStore* stores) {
  OrphanedKeys keys;
  std::map<std::string, uint64_t> put_versions;
  absl::Status status = ScanLiveKeys(stores, {"", OwnKeysStart()}, [&](const Row& row) {
    const v1::Version& version = row.version();
    if (!version.leased() || IsInEtcdRegion(row.key())) return absl::OkStatus();
    keys[row.key()] = version.version();
    if (version.put_version() != 0) put_versions[row.key()] = version.put_version();
    return absl::OkStatus();
  });
  // The clock of the records' group can be behind a transaction that has committed elsewhere.
  auto latest = status.ok() ? LatestTimestamp(stores) : status;
  status = latest.ok() ? AdvanceGroups(stores, *latest) : latest.status();
  if (!status.ok()) return status;
  status = ScanLiveKeys(stores, {OwnKeysStart(), ""}, [&](const Row& row) {
    auto record = lease::ParseRecordKey(row.key());
    auto key = record ? keys.find(record->key) : keys.end();
    if (key == keys.end()) return absl::OkStatus();
    auto put = put_versions.find(key->first);
    if (row.version().version() == (put == put_versions.end() ? key : put)->second) keys.erase(key);
    return absl::OkStatus();
  });
  if (!status.ok()) return status;
  return keys;
}

absl::Status DeleteOrphanedKeys(Client* client, OrphanedKeys* keys) {
  for (auto key = keys->begin(); key != keys->end();) {
    auto deleted = client->Delete(
        key->first, {.conditions = {Condition::VersionEquals(key->first, key->second)}});
    if (!deleted.ok()) return deleted.status();
    key = deleted->applied ? std::next(key) : keys->erase(key);
  }
  return absl::OkStatus();
}

}  // namespace kvd::backup
