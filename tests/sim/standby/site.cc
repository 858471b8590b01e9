#include "tests/sim/standby/site.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "server/cluster/standby/primary_call.h"
#include "server/controller/standby/standby_role.h"

namespace kvd::sim {

Site::Site(const WorldOptions& options, StandbyReport* report)
    : random_(options.seed ^ 0x517e),
      world_(options),
      traffic_(&world_, options.stores, options.seed, report),
      bulk_(&world_, &world_.report(), options.seed ^ 0xb01c, options.stores),
      discards_(&world_, report) {
  world_.after_turn = [this](NodeStore& store) {
    ledger_.Follow(store);
    discards_.Follow(store);
  };
}

void Site::Connect(Site* other, Duration delay) {
  world_.network().peer = {&other->world_.network(), delay};
}

absl::StatusOr<v1::StandbyStatus> Site::Ask(const std::optional<v1::ChangeStandbyRequest>& change) {
  constexpr Duration kTimeout = std::chrono::seconds(2);
  NodeStore& store = world_.AnyStoreThere(random_);
  if (!store.running()) return absl::UnavailableError("the store is down");
  internal::v1::StandbyRequest request;
  if (change) *request.mutable_change() = *change;
  auto result = std::make_shared<std::optional<absl::StatusOr<internal::v1::StandbyResponse>>>();
  store.process().loop->Post([&store, request, result, kTimeout] {
    // A delayed duplicate would change the role at a time that the run does not expect.
    store.node().caller().ToLeader(
        shardctrler::kControllerGroup, node::WrapStandby(request), kTimeout,
        [result](const auto& response) { *result = node::UnwrapStandby(response); }, /*once=*/true);
  });
  auto ended = [&, starts = store.starts()] {
    return result->has_value() || !store.running() || store.starts() != starts;
  };
  world_.Await(ended, 2 * kTimeout);
  if (!result->has_value()) return absl::UnavailableError("no response");
  if (!(*result)->ok()) return (*result)->status();
  return (**result)->status();
}

std::vector<std::string> Site::PeerAddresses() {
  std::vector<std::string> addresses;
  for (const auto& [id, store] : world_.stores()) {
    if (!store->lost()) addresses.push_back(PeerAddressOf(NodeAt(store->address())));
  }
  std::swap(addresses.front(), addresses[random_.Below(addresses.size())]);
  return addresses;
}

void Site::StartFaults() { Alternate(/*faults=*/random_.Chance(0.5)); }

void Site::StopFaults() {
  ++period_;
  world_.StopFaults();
  world_.network().peer_cut = false;
}

void Site::Alternate(bool faults) {
  if (faults) {
    world_.StartFaults();
  } else {
    world_.StopFaults();
    world_.Heal();
  }
  world_.scheduler().After(milliseconds(random_.Between(500, 3000)),
                           [this, faults, period = ++period_] {
                             if (period == period_) Alternate(!faults);
                           });
}

void Site::StartClients() {
  traffic_.Start();
  if (bulk_changes_) bulk_.Start();
}

void Site::StopClients() {
  traffic_.Stop();
  bulk_.Stop();
}

bool Site::HidesVersions() {
  for (const auto& [id, store] : world_.stores()) {
    if (!store->running()) continue;
    for (const auto& [group, local] : store->node().groups().all()) {
      if (!local.group->meta().hidden.empty() && !local.group->meta().shards.shards().empty())
        return true;
    }
  }
  return false;
}

void Site::Settle(bool verify) {
  auto settled = [this] {
    if (!traffic_.idle() || world_.state() == nullptr) return false;
    const internal::v1::GroupRole& role = world_.Leader()->node().standby()->record().role();
    // The clients of bulk changes wait until their cluster is writable.
    const bool writable = role.mode() == internal::v1::GroupRole::PRIMARY;
    // No key expires in such a cluster, so its leaders record drifting clocks for ever. A follower
    // learns of the commit of one such entry with the next one.
    const uint64_t lag = !writable && world_.clocks_beyond_bound() ? 1 : 0;
    return (bulk_.idle() || !writable) && role.hidden_upto() == 0 && !HidesVersions() &&
           world_.Settled(lag);
  };
  KVD_CHECK_MSG(world_.Await(settled, std::chrono::seconds(400)), Describe());
  if (std::ranges::all_of(world_.stores(),
                          [](const auto& item) { return item.second->StateIsWhole(); }) &&
      !verify)
    return;
  world_.VerifyReplicas();
  KVD_CHECK_MSG(world_.Await(settled, std::chrono::seconds(400)), Describe());
}

void Site::AwaitExpiries() {
  auto has_ttl = [](const auto& item) {
    return item.second.rbegin()->second.value_or("").starts_with(StandbyTraffic::kExpiring);
  };
  const MonotonicTime deadline = world_.scheduler().now() + std::chrono::seconds(60);
  for (VersionLedger stored = Stored(); std::ranges::any_of(stored.versions(), has_ttl);
       stored = Stored()) {
    KVD_CHECK_MSG(world_.scheduler().now() < deadline,
                  absl::StrCat(std::ranges::find_if(stored.versions(), has_ttl)->first,
                               " does not expire; ", Describe()));
    world_.Elapse(milliseconds(500));
  }
}

VersionLedger Site::Stored() {
  VersionLedger stored;
  for (const auto& [id, store] : world_.stores()) {
    if (store->running()) stored.CopyAll(*store);
  }
  return stored;
}

VersionLedger Site::TakeLedger() {
  for (const auto& [id, store] : world_.stores()) {
    if (store->running()) ledger_.CopyAll(*store);
  }
  return std::exchange(ledger_, Stored());
}

Timestamp Site::DiscardedUpto() {
  if (world_.state() == nullptr) return {};
  return Timestamp(world_.Leader()->node().standby()->record().discarded_upto());
}

bool Site::Follows() {
  return world_.state() != nullptr &&
         !world_.Leader()->node().standby()->Describe().addresses().empty();
}

std::string Site::Describe() {
  std::string text = world_.Describe() + bulk_.Describe();
  if (world_.state() == nullptr) return text;
  const node::StandbyRole& role = *world_.Leader()->node().standby();
  return absl::StrCat(text, "status: ", role.Describe().ShortDebugString(),
                      "\nrecord: ", role.record().ShortDebugString(), "\n");
}

}  // namespace kvd::sim
