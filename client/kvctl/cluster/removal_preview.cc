#include "client/kvctl/cluster/removal_preview.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/common/controller_calls.h"

namespace kvd::kvctl {
namespace {

struct Effect {
  std::vector<uint64_t> groups;            // with a replica on the store
  std::vector<uint64_t> without_majority;  // of those
};

Effect EffectOf(uint64_t store, const v1::ListStoresResponse& stores,
                const v1::ListGroupsResponse& groups) {
  auto is_on_store = [store](const auto& replica) { return replica.store_id() == store; };
  auto remains = [&](const auto& replica) {
    return !is_on_store(replica) && std::ranges::any_of(stores.stores(), [&](const auto& listed) {
      return listed.store().store_id() == replica.store_id();
    });
  };
  Effect effect;
  for (const auto& listed : groups.groups()) {
    const auto& replicas = listed.group().replicas();
    if (std::ranges::none_of(replicas, is_on_store)) continue;
    effect.groups.push_back(listed.group().group_id());
    if (2 * std::ranges::count_if(replicas, remains) <= replicas.size())
      effect.without_majority.push_back(listed.group().group_id());
  }
  return effect;
}

}  // namespace

void PreviewRemoval(Context& context, uint64_t store, bool lost) {
  client::ControllerClient controller = ClientOf(context);
  auto stores = OrFail(controller.Call(&ControllerStub::ListStores, v1::ListStoresRequest()));
  auto found = std::ranges::find(stores.stores(), store,
                                 [](const auto& listed) { return listed.store().store_id(); });
  if (found == stores.stores().end()) {
    throw Failure{absl::NotFoundError(
        absl::StrCat("store ", store, " is not in the cluster: see kvctl store list"))};
  }
  Effect effect = EffectOf(
      store, stores, OrFail(controller.Call(&ControllerStub::ListGroups, v1::ListGroupsRequest())));
  if (!lost && !effect.groups.empty()) {
    throw Failure{absl::FailedPreconditionError(
        absl::StrCat("store ", store, " still has replicas: first run kvctl store drain ", store,
                     " --wait; if the store is lost, add --lost, which discards its replicas"))};
  }
  if (context.json()) {
    std::cout << "{\"dry_run\": true, \"groups\": [" << absl::StrJoin(effect.groups, ", ")
              << "], \"groups_without_majority\": [" << absl::StrJoin(effect.without_majority, ", ")
              << "]}\n";
    return;
  }
  std::cout << "dry run: store " << store << " at " << found->store().address() << ", "
            << effect.groups.size() << " replicas to give up; nothing was changed\n";
  if (!effect.groups.empty()) std::cout << "groups: " << absl::StrJoin(effect.groups, ", ") << "\n";
  if (!effect.without_majority.empty()) {
    std::cout << "groups that would lose their majority: "
              << absl::StrJoin(effect.without_majority, ", ") << "\n";
  }
}

}  // namespace kvd::kvctl
