#include "client/kvctl/text/cluster/drain_progress.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/text/format.h"

namespace kvd::kvctl {

DrainProgress ProgressOf(uint64_t store, const v1::ListStoresResponse& stores,
                         const v1::ListGroupsResponse& groups,
                         const v1::ListOperationsResponse& operations) {
  using Store = v1::RoutingResponse::Store;
  DrainProgress progress;
  for (const auto& listed : stores.stores()) {
    bool itself = listed.store().store_id() == store;
    if (itself) progress.drains = listed.store().state() == Store::DRAINING;
    if (!itself && listed.store().state() == Store::SERVING) ++progress.others;
  }
  for (const auto& group : groups.groups()) {
    const auto& replicas = group.group().replicas();
    bool here = std::any_of(replicas.begin(), replicas.end(),
                            [store](const auto& r) { return r.store_id() == store; });
    if (here) progress.groups.push_back(group.group().group_id());
  }
  for (const auto& operation : operations.operations()) {
    bool concerned = std::find(progress.groups.begin(), progress.groups.end(),
                               operation.group_id()) != progress.groups.end();
    // The drain also waits for a group that is being created, retired or restarted.
    bool changes_group = operation.kind() == "create-group" || operation.kind() == "retire-group" ||
                         operation.kind() == "restart-group";
    if (operation.kind() != "change-replicas" && !changes_group) continue;
    progress.under_way = true;
    if (!concerned || operation.trouble().empty()) continue;
    progress.held.push_back(absl::StrCat("operation ", operation.operation_id(), " on group ",
                                         operation.group_id(), ": ", Escape(operation.trouble())));
  }
  return progress;
}

std::string ProgressText(uint64_t store, const DrainProgress& progress) {
  std::string text = absl::StrCat("store ", store, ": ", progress.groups.size(),
                                  progress.groups.size() == 1 ? " replica" : " replicas",
                                  " left, of groups ", absl::StrJoin(progress.groups, ", "));
  if (progress.held.empty()) return text;
  return absl::StrCat(text, "; ", absl::StrJoin(progress.held, "; "));
}

std::string StuckText(uint64_t store, const DrainProgress& progress) {
  return absl::StrCat(ProgressText(store, progress), "; no replica is being moved: of the ",
                      progress.others,
                      " other serving stores, none can accept them now (kvctl store list shows "
                      "their state and free space). Add a store; or kvctl store undrain ",
                      store, "; or kvctl store drain ", store, " --force");
}

}  // namespace kvd::kvctl
