#include "client/kvctl/restore/restore_revisions.h"

#include <map>

#include "absl/strings/str_cat.h"
#include "client/kvctl/backup/backup_target.h"
#include "client/tools/etcd_import/keyspaces.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::kvctl {
namespace {

// By name: the IDs of the backup's keyspaces that have keys in the range.
std::map<std::string, uint64_t> SavedKeyspacesIn(const backup::Manifest& manifest,
                                                 const KeyRange& range) {
  std::map<std::string, uint64_t> saved;
  if (manifest.settings().contains(std::string(kEtcdKeyspaceSetting))) saved[kDefaultKeyspace] = 0;
  for (const v1::EtcdKeyspace& keyspace : manifest.etcd_keyspaces()) {
    if (!keyspace.deleted()) saved[keyspace.name()] = keyspace.id();
  }
  std::erase_if(saved,
                [&](const auto& entry) { return !EtcdRangeOf(entry.first).Overlaps(range); });
  return saved;
}

void WarnOfLowerRevisions(const std::string& keyspace, absl::string_view cause) {
  PrintBackupNote(absl::StrCat("warning: etcd keyspace ", keyspace,
                               " gets revisions that may be lower than before, because ", cause,
                               ": restart the clients of etcd's API"));
}

}  // namespace

void RaiseRestoredRevisions(const backup::Manifest& manifest, const backup::RestoreOptions& options,
                            bool other_cluster, const backup::EtcdLeases& etcd) {
  std::map<std::string, uint64_t> saved = SavedKeyspacesIn(manifest, options.range);
  if (saved.empty() || options.dry_run) return;
  auto listed = etcd_import::ListKeyspaces(options.stores);
  for (const auto& [name, id] : saved) {
    bool exists = listed.ok() && listed->contains(name) && !listed->at(name).keyspace().deleted();
    if (!other_cluster && (!exists || listed->at(name).keyspace().id() == id)) continue;
    if (listed.ok() && !exists && name != kDefaultKeyspace) continue;
    if (!etcd.Check().ok()) {
      WarnOfLowerRevisions(name, "no store at --connect serves etcd's API");
      continue;
    }
    OrFail(etcd.RaiseRevision(name, options.now));
    PrintBackupNote(absl::StrCat("etcd keyspace ", name, " continues from revision ",
                                 RevisionAboveAllAt(MillisOf(Timestamp(options.now))),
                                 "; watches from earlier revisions are cancelled as compacted"));
  }
}

}  // namespace kvd::kvctl
