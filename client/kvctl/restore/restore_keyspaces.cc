#include "client/kvctl/restore/restore_keyspaces.h"

#include <iostream>

#include "absl/strings/str_cat.h"
#include "client/kvctl/common/context.h"
#include "client/kvctl/restore/restore_growth.h"
#include "client/tools/etcd_import/keyspaces.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::kvctl {
namespace {

bool ExistedAt(const v1::EtcdKeyspace& keyspace, uint64_t at) {
  return keyspace.id() <= at && (!keyspace.deleted() || keyspace.version() > at);
}

// The last manifest lacks a keyspace that was deleted and removed after the time to restore.
std::map<std::string, v1::EtcdKeyspace> NeededKeyspaces(const std::vector<backup::Link>& chain,
                                                        const backup::Contents& contents,
                                                        const backup::RestoreOptions& options) {
  std::map<std::string, v1::EtcdKeyspace> needed;
  for (const backup::Link& link : chain) {
    for (const v1::EtcdKeyspace& keyspace : link.manifest.etcd_keyspaces()) {
      bool listed = &link == &chain.back() && ExistedAt(keyspace, options.at) &&
                    options.range.Contains(EtcdRangeOf(keyspace.name()));
      if (listed || contents.keyspaces.contains(keyspace.name()))
        needed[keyspace.name()] = keyspace;
    }
  }
  return needed;
}

// The restored keys are added to an existing keyspace's history. A full keyspace can be slightly
// above its quota, so a new one gets a larger quota if necessary.
void FitQuota(uint64_t bytes, const etcd_import::KeyspaceEntry* existing, v1::EtcdKeyspace* saved) {
  uint64_t quota = (existing != nullptr ? existing->keyspace() : *saved).quota_bytes();
  if (existing != nullptr) bytes += existing->bytes();
  if (quota == 0 || bytes < quota) return;
  std::string problem = absl::StrCat("etcd keyspace ", saved->name(), " needs up to ", bytes,
                                     " bytes for the restore, and its quota is ", quota);
  if (existing != nullptr)
    throw Failure{
        absl::FailedPreconditionError(problem + ": raise it with kvctl etcd keyspace set")};
  saved->set_quota_bytes(bytes + kKeyspaceQuotaBytesMin);
  std::cerr << "kvctl: warning: " << problem << ": using " << saved->quota_bytes() << "\n";
}

// Throws if the keys that differ do not fit the existing keyspaces. Returns false if the cluster or
// the chain does not support this check.
bool CheckDifferenceFits(const std::vector<backup::Link>& chain, backup::RestoreOptions options,
                         Client* client, client::AnyStore* stores) {
  options.range = options.range.Intersection(EtcdRegion());
  options.stores = stores;
  backup::KeyspaceGrowth growth = OrFail(backup::KeyspaceGrowth::Read(stores, options.range));
  if (!growth.has_quotas()) return false;
  if (!OrFail(AddRestoreGrowth(chain, options, client, &growth))) return false;
  OrFail(growth.Check("restore"));
  return true;
}

void CreateFromBackup(const v1::EtcdKeyspace& keyspace, client::AnyStore* stores) {
  v1::ChangeEtcdKeyspaceRequest create;
  create.set_action(create.CREATE);
  create.set_name(keyspace.name());
  create.set_quota_bytes(keyspace.quota_bytes());
  if (keyspace.has_compaction()) *create.mutable_compaction() = keyspace.compaction();
  keyspace.port() != 0 ? create.set_port(keyspace.port())
                       : create.set_port_offset(keyspace.port_offset());
  auto created = etcd_import::ChangeKeyspace(stores, create);
  if (absl::IsInvalidArgument(created.status())) {
    std::cerr << "kvctl: warning: keyspace " << keyspace.name()
              << " gets no port: " << created.status().message() << "\n";
    create.clear_listener();
    created = etcd_import::ChangeKeyspace(stores, create);
  }
  OrFail(created.status());
  for (const std::string& error : created->port_errors())
    std::cerr << "kvctl: warning: keyspace " << keyspace.name() << ": " << error << "\n";
}

}  // namespace

void RestoreKeyspaces(const std::vector<backup::Link>& chain, const backup::Contents& contents,
                      const backup::RestoreOptions& options, Client* client,
                      client::AnyStore* stores) {
  bool checked = contents.etcd_keys && CheckDifferenceFits(chain, options, client, stores);
  auto needed = NeededKeyspaces(chain, contents, options);
  if (needed.empty()) return;
  auto existing = OrFail(etcd_import::ListKeyspaces(stores));
  std::erase_if(existing, [](const auto& entry) { return entry.second.keyspace().deleted(); });
  for (const auto& [name, bytes] : contents.keyspaces) {
    if (needed.contains(name) && !(checked && existing.contains(name)))
      FitQuota(bytes, existing.contains(name) ? &existing.at(name) : nullptr, &needed.at(name));
  }
  for (const auto& [name, keyspace] : needed) {
    if (keyspace.deleted() && keyspace.version() <= options.at) {
      std::cerr << "kvctl: warning: etcd keyspace " << name
                << " was being deleted at that time, so some of its keys may be missing\n";
    }
    if (existing.contains(name)) continue;
    if (!options.dry_run) CreateFromBackup(keyspace, stores);
    std::cerr << "kvctl: " << (options.dry_run ? "would create" : "created") << " etcd keyspace "
              << name << "\n";
  }
}

}  // namespace kvd::kvctl
