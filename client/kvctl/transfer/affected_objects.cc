#include "client/kvctl/transfer/affected_objects.h"

#include <algorithm>
#include <iostream>

#include "client/kvctl/common/undo_hint.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/transfer/restore_checks.h"
#include "client/tools/atomic/atomic_change.h"
#include "client/tools/backup/source.h"
#include "client/tools/tables/descriptors.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::kvctl {
namespace {

constexpr size_t kNamedObjectsMax = 20;

void PrintNames(const char* kind, const std::vector<std::string>& names) {
  if (names.empty()) return;
  std::cerr << "kvctl: affected " << kind << ":";
  for (size_t i = 0; i < std::min(names.size(), kNamedObjectsMax); ++i)
    std::cerr << " " << Escape(names[i]);
  std::cerr << (names.size() > kNamedObjectsMax ? " and more\n" : "\n");
}

}  // namespace

AffectedObjects::AffectedObjects(Context& context, KeyRange range)
    : context_(context), range_(std::move(range)) {
  if (range_.Empty()) return;
  Client* client = OrFail(context.client());
  if (!EtcdRegion().Contains(range_)) FindTables(client);
  if (!FindKeyspaces(client)) return;
  client::AnyStore stores = context.stores();
  absl::StatusOr<uint64_t> latest = backup::LatestTimestamp(&stores, range_);
  if (latest.ok() && backup::AdvanceGroups(&stores, *latest, range_).ok()) before_ = *latest;
}

void AffectedObjects::FindTables(Client* client) {
  for (const auto& [prefix, descriptor] :
       tables::ReadCatalog(client, range_).value_or(TableCatalog())) {
    KeyRange rows = PrefixRange(prefix);
    if (rows.Contains(range_) || tables_.size() > kNamedObjectsMax) continue;
    rows = rows.Intersection(range_);
    if (tables::HasKeys(client, rows).value_or(true)) tables_.push_back(prefix);
  }
}

bool AffectedObjects::FindKeyspaces(Client* client) {
  bool found = false;
  std::optional<KeyRange> rest = backup::EtcdPartOf(range_);
  // Keys of the region that belong to no keyspace are skipped one by one, up to this limit.
  for (size_t step = 0; rest && !rest->Empty() && step < 5 * kNamedObjectsMax; ++step) {
    std::optional<std::string> key = FirstKeyIn(client, *rest).value_or(std::nullopt);
    if (!key) break;
    std::string_view name = KeyspaceOfKey(*key);
    rest->start = *key + '\0';
    if (name.empty() || !EtcdRangeOf(name).Contains(*key)) continue;
    found = true;
    if (!EtcdRangeOf(name).Contains(range_)) keyspaces_.emplace_back(name);
    rest->start = EtcdRangeOf(name).end;
  }
  return found;
}

void AffectedObjects::Print() const {
  PrintNames("tables", tables_);
  PrintNames("etcd keyspaces", keyspaces_);
}

void AffectedObjects::PrintKeyspaceUndoHint() const {
  if (before_ != 0) PrintUndoHint(context_, range_, before_ + 1, {}, /*single_change=*/false);
}

}  // namespace kvd::kvctl
