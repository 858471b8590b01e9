// What must hold of a simulated cluster once it has come to rest.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/own_keys.h"
#include "server/cluster/bulk/bulk_machine.h"
#include "server/group/maintenance/state_hash.h"
#include "shardctrler/scheduler/scheduler.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {
namespace {

const node::BulkMachine& BulkMachineOf(NodeStore& controller) {
  return *controller.node().groups().Find(shardctrler::kControllerGroup)->bulk;
}

// Whether the replica has yet to convert committed blocks to versions.
bool HasRowLayers(const shard::DataGroup& group) {
  storage::SharedLayers layers = group.layers();
  return layers != nullptr && !layers->rows().empty();
}

bool HasBlocks(const storage::MemoryEngine& engine, GroupId group) {
  auto first = engine.contents().lower_bound(storage::BlockBounds(group, Timestamp()).first);
  return first != engine.contents().end() &&
         first->first < storage::BlockBounds(group, kTimestampMax - 1).first;
}

}  // namespace

bool World::Settled(uint64_t lag) {
  const shardctrler::State* known = state();
  if (known == nullptr || known->open_operations() > 0) return false;
  if (outputs_ && !outputs_->idle()) return false;
  if (jobs_ && !jobs_->idle()) return false;
  if ((bulk_ && !bulk_->idle()) || !BulkMachineOf(*Leader()).active().empty()) return false;
  for (const auto& [nonce, joining] : joined_) {
    auto store = stores_.find(joining.id);
    if (store == stores_.end()) return false;
    if (!store->second->running() && !store->second->lost()) return false;
  }
  shardctrler::View view = Leader()->node().controller()->ViewNow();
  for (const auto& [id, group] : known->groups()) {
    // The scheduler waits for these reports.
    bool reported = view.load->Knows(*known, id) && !view.load->degraded().contains(id);
    if (!options_.by_hand && !reported) return false;
    NodeStore* leader = Leader(id);
    if (leader == nullptr || !leader->node().groups().Find(id)->group->ready()) return false;
    Index applied = leader->process().host->core(id).applied_index();
    for (const shardctrler::Replica& r : group.replicas) {
      NodeStore& store = *stores_.at(r.store);
      if (!store.running() || store.node().groups().ReplicaOf(id) != r.id) return false;
      if (store.process().host->core(id).applied_index() + lag < applied) return false;
      if (HasRowLayers(*store.node().groups().Find(id)->group)) return false;
    }
  }
  // Replicas that belong nowhere are gone, and every store knows the newest map.
  for (auto& [id, store] : stores_) {
    if (store->lost()) continue;
    for (const auto& [group, local] : store->node().groups().all()) {
      const shardctrler::Group* record = known->FindGroup(group);
      ReplicaId replica = store->node().groups().ReplicaOf(group);
      bool wanted =
          record != nullptr && std::any_of(record->replicas.begin(), record->replicas.end(),
                                           [replica](const auto& r) { return r.id == replica; });
      if (!wanted) return false;
    }
    if (store->node().routing().config() != known->ids().config) return false;
  }
  // Last, because it costs most.
  return options_.by_hand || shardctrler::Schedule(*known, view).empty();
}

void World::Settle(Duration limit, uint64_t lag) {
  bool settled = Await([this, lag] { return Settled(lag); }, limit);
  KVD_CHECK_MSG(settled, Describe());
}

std::string World::Describe() {
  std::string text = absl::StrCat("seed ", options_.seed, "\n");
  const shardctrler::State* known = state();
  if (known != nullptr) {
    for (const auto& [id, store] : known->stores())
      absl::StrAppend(&text, "store ", id.value(), " ", store.address, " ",
                      ToAbsl(ToString(store.state)), "\n");
    for (const auto& [id, group] : known->groups()) {
      absl::StrAppend(&text, "group ", id.value(), " ", ToAbsl(ToString(group.state)));
      for (const auto& r : group.replicas)
        absl::StrAppend(&text, " ", r.id.value(), "@", r.store.value());
      absl::StrAppend(&text, "\n");
    }
    for (const auto& [start, shard] : known->shards().shards())
      absl::StrAppend(&text, "shard ", shard.id.value(), " from ", Printable(start), " epoch ",
                      shard.epoch.value(), " group ", shard.group.value(), "\n");
    for (const auto& [id, o] : known->operations()) {
      if (!shardctrler::IsOpen(o.phase)) continue;
      absl::StrAppend(&text, "operation ", id.value(), " ", ToAbsl(ToString(o.kind)), " ",
                      ToAbsl(ToString(o.phase)), " group ", o.group.value(), " to ", o.to.value(),
                      " shard ", o.shard.value(), ": ", Leader()->node().controller()->Trouble(id),
                      "\n");
    }
    for (uint64_t id : BulkMachineOf(*Leader()).active())
      absl::StrAppend(&text, BulkMachineOf(*Leader()).Find(id)->ShortDebugString(), "\n");
    for (const auto& o : shardctrler::Schedule(*known, Leader()->node().controller()->ViewNow()))
      absl::StrAppend(&text, "wanted: ", ToAbsl(ToString(o.kind)), " ", o.reason, "\n");
  }
  for (auto& [id, store] : stores_) {
    absl::StrAppend(&text, "on store ", id.value(),
                    store->running() ? ":"
                    : store->lost()  ? " (lost)"
                                     : " (down)");
    if (!store->StateIsWhole()) absl::StrAppend(&text, " (damaged)");
    if (store->running() && !store->process().rebuilder->damage().empty())
      absl::StrAppend(&text, " (reported: ", store->process().rebuilder->damage(), ")");
    if (!store->running()) continue;
    absl::StrAppend(&text, " config ", store->node().routing().config().value(), " asks store ",
                    store->node().routing().LeaderOf(shardctrler::kControllerGroup).value(),
                    store->node().reported() ? ", reported" : ", has not reported");
    for (const auto& [group, local] : store->node().groups().all()) {
      const raft::Core& core = store->process().host->core(group);
      absl::StrAppend(&text, "\n  group ", group.value(), " replica ", core.id().value(), " ",
                      raft::ToString(core.role()), " term ", core.term().value(), " applied ",
                      core.applied_index().value(), " of ", core.log().last_index().value(), " ",
                      core.configuration().ToString());
      absl::StrAppend(&text, " commit ", core.commit_index().value(),
                      core.NeedsState() ? " needs state" : "",
                      core.NeedsRepair() ? " repairs" : "");
      for (const auto& [peer, progress] : core.progress()) {
        absl::StrAppend(&text, " -> ", peer.value(), " ", ToString(progress.state()), " ",
                        progress.match().value(), "..", progress.next().value());
      }
      if (core.IsLeader() && !local.group->ready()) absl::StrAppend(&text, " is not ready");
      if (local.group->installing()) absl::StrAppend(&text, " takes a state in");
      if (HasRowLayers(*local.group)) absl::StrAppend(&text, " has layers of rows");
      const shard::TransactionTable& transactions = local.group->meta().transactions;
      for (const auto& [run, part] : transactions.parts())
        absl::StrAppend(&text, " locked by ", run, " of ", Printable(part.primary));
      for (const auto& [run, decision] : transactions.decisions())
        absl::StrAppend(&text, " decided ", run, " for ", absl::StrJoin(decision.parts, " "));
      for (const auto& [start, shard] : local.group->meta().shards.shards())
        absl::StrAppend(&text, " [", Printable(start), " ", ToAbsl(ToString(shard.state)), " e",
                        shard.epoch.value(), "]");
    }
    absl::StrAppend(&text, "\n");
  }
  for (auto& [nonce, joining] : joined_) {
    if (!joining.id) absl::StrAppend(&text, "joining: ", nonce, "\n");
  }
  if (watches_) absl::StrAppend(&text, watches_->Describe(), "\n");
  if (bulk_) absl::StrAppend(&text, bulk_->Describe());
  return text + (outputs_ ? outputs_->Describe() : "") + (jobs_ ? jobs_->Describe() : "");
}

// The controller's map and what the groups serve are the same.
void World::CheckAgreement(const shardctrler::State& state) {
  state.CheckState();
  for (auto it = state.shards().shards().begin(); it != state.shards().shards().end(); ++it) {
    const shard::ShardTable& table =
        Leader(it->second.group)->node().groups().Find(it->second.group)->group->meta().shards;
    const shard::ShardDescriptor* shard = table.Find(it->second.id);
    KVD_CHECK_MSG(shard != nullptr && shard->state == shard::ShardState::kServing &&
                      shard->epoch == it->second.epoch &&
                      shard->range == state.shards().RangeOf(it),
                  Describe());
  }
  for (const auto& [group, record] : state.groups()) {
    const shard::ShardTable& table =
        Leader(group)->node().groups().Find(group)->group->meta().shards;
    KVD_CHECK_MSG(table.shards().size() == state.shards().Of(group).size(), Describe());
    CheckReplicas(group, record);
  }
}

void World::CheckReplicas(GroupId group, const shardctrler::Group& record) {
  // Who votes is who the controller thinks does.
  const raft::Configuration& voters = Leader(group)->process().host->core(group).configuration();
  KVD_CHECK_MSG(voters.voters.size() == record.replicas.size() && voters.learners.empty(),
                Describe());
  for (const shardctrler::Replica& r : record.replicas)
    KVD_CHECK_MSG(voters.IsVoter(r.id), Describe());
  std::optional<uint64_t> hash;
  Index applied;
  for (const shardctrler::Replica& r : record.replicas) {
    NodeStore& store = *stores_.at(r.store);
    const shard::DataGroup& replica = *store.node().groups().Find(group)->group;
    const shard::GroupMeta& meta = replica.meta();
    auto totals = shard::HashState(replica.engine(), group, meta.safe_point, meta.clock);
    KVD_CHECK_MSG(totals.ok(), totals.status().ToString());
    // One that has gone on meanwhile has another state.
    if (hash && applied == meta.applied.index) KVD_CHECK_MSG(*hash == totals->hash, Describe());
    hash = totals->hash;
    applied = meta.applied.index;
    // Nothing of any output is left behind.
    auto [begin, end] = storage::StagedBounds(group, KeyRange());
    auto staged = store.engine().contents().lower_bound(begin);
    KVD_CHECK_MSG(staged == store.engine().contents().end() || staged->first >= end, Describe());
    KVD_CHECK_MSG(!HasBlocks(store.engine(), group), Describe());
    KVD_CHECK_MSG(meta.outputs.records().empty(), Describe());
    meta.outputs.CheckState();
  }
}

void World::ReadEverything() {
  std::set<std::string> keys;
  for (auto& client : clients_) {
    for (const auto& [key, operations] : client->history()) keys.insert(key);
  }
  if (clients_.empty()) return;
  for (const std::string& key : keys) {
    clients_[0]->Read(key);
    KVD_CHECK_MSG(Await([&] { return clients_[0]->idle(); }), Describe());
  }
}

// The sum is there at the end, when no write is on its way any more.
void World::CheckTransfers() {
  auto all_idle = [this] {
    return std::all_of(transfers_.begin(), transfers_.end(),
                       [](const auto& client) { return client->idle(); });
  };
  KVD_CHECK_MSG(Await(all_idle), Describe());
  for (auto& client : transfers_) client->Audit();
  KVD_CHECK_MSG(Await(all_idle), Describe());
}

// All are told of the last changes too, now that there are no new ones.
void World::CheckWatches() {
  auto led = [this] {
    if (state() == nullptr) return false;
    const auto& shards = state()->shards().shards();
    return std::all_of(shards.begin(), shards.end(),
                       [this](const auto& item) { return Leader(item.second.group) != nullptr; });
  };
  KVD_CHECK_MSG(Await(led), Describe());
  std::map<std::string, Timestamp> changed;
  for (const auto& [start, shard] : state()->shards().shards()) {
    const shard::DataGroup& group = *Leader(shard.group)->node().groups().Find(shard.group)->group;
    auto range = state()->shards().RangeOf(state()->shards().Find(shard.id));
    absl::Status read = group.reader().DeltaScan(
        range, Timestamp(), kTimestampMax,
        [&](const std::string& key, Timestamp at, const storage::Version& version) {
          if (version.kind != storage::VersionKind::kOutcome && !IsOwnKey(key))
            changed[key] = std::max(changed[key], at);
          return true;
        });
    if (read.ok()) continue;
    // Injected corruption can stay unnoticed until a verification.
    KVD_CHECK_MSG(absl::IsDataLoss(read) && !Leader(shard.group)->engine().damaged().empty(),
                  read.ToString());
    VerifyReplicas();
    return CheckWatches();
  }
  auto last_change = [&](const KeyRange& range) {
    Timestamp last;
    for (const auto& [key, at] : changed) {
      if (range.Contains(key)) last = std::max(last, at);
    }
    return last;
  };
  watches_->ReadAllHistory();
  auto all_told = [&] { return watches_->HaveTold(last_change); };
  // With small budgets, the history takes a pass over its range for every few dozen changes.
  KVD_CHECK_MSG(Await(all_told, std::chrono::seconds(300)), Describe());
  watches_->Stop();
}

// Each goes on for a while without faults, and then all their keys are gone.
void World::CheckEndingKeys() {
  auto all_idle = [this] {
    return std::all_of(ending_keys_.begin(), ending_keys_.end(),
                       [](const auto& client) { return client->idle(); });
  };
  if (ending_keys_.empty()) return;
  // Some worlds have disks that are slow now and then, to the end.
  if (store_options_.disk.slow_chance == 0) {
    for (auto& client : ending_keys_) client->SetCalm();
  }
  Elapse(std::chrono::seconds(2));
  for (auto& client : ending_keys_) client->Stop();
  KVD_CHECK_MSG(Await(all_idle), Describe());
  for (auto& client : ending_keys_) scheduler_.RunUntil(client->AllEnded());
  for (auto& client : ending_keys_) client->ReadAll();
  KVD_CHECK_MSG(Await(all_idle), Describe());
}

// Keys of leases that nobody keeps alive are gone after a while without faults.
void World::CheckLeases() {
  auto all_idle = [this] {
    return std::all_of(lease_holders_.begin(), lease_holders_.end(),
                       [](const auto& holder) { return holder->idle(); });
  };
  for (auto& holder : lease_holders_) holder->Stop();
  KVD_CHECK_MSG(Await(all_idle), Describe());
  Elapse(std::chrono::seconds(1));
  for (auto& holder : lease_holders_) scheduler_.RunUntil(holder->AllEnded());
  for (auto& holder : lease_holders_) holder->ReadAll();
  KVD_CHECK_MSG(Await(all_idle), Describe());
}

void World::CheckLists() {
  if (list_appends_.empty()) return;
  auto all_idle = [this] {
    return std::all_of(list_appends_.begin(), list_appends_.end(),
                       [](const auto& client) { return client->idle(); });
  };
  KVD_CHECK_MSG(Await(all_idle), Describe());
  list_appends_[0]->ReadAll();
  KVD_CHECK_MSG(Await(all_idle), Describe());
  std::vector<check::ListTransaction> history;
  for (const auto& client : list_appends_) {
    history.insert(history.end(), client->history().begin(), client->history().end());
    report_.lists_read_steadily += client->read_steadily();
  }
  check::Finding found = check::FindAnomaly(history);
  KVD_CHECK_MSG(found.anomaly == check::Anomaly::kNone,
                absl::StrCat("transactions have no order: ", check::ToString(found.anomaly), ", ",
                             found.why));
  report_.list_transactions += history.size();
}

void World::Check() {
  std::map<std::string, std::vector<check::Operation>> histories;
  for (auto& client : clients_) {
    for (auto& [key, operations] : client->history()) {
      auto& all = histories[key];
      all.insert(all.end(), operations.begin(), operations.end());
    }
  }
  for (const auto& [key, operations] : histories) {
    auto verdict = check::CheckLinearizable(operations);
    KVD_CHECK_MSG(verdict != check::Verdict::kUndecided,
                  absl::StrCat("seed ", options_.seed, ": the history of ", key,
                               " can't be decided: ", operations.size(), " operations"));
    KVD_CHECK_MSG(verdict == check::Verdict::kLinearizable,
                  absl::StrCat("seed ", options_.seed, ": the history of ", key,
                               " is not linearizable:\n", check::Explain(operations)));
  }
  const shardctrler::State* known = state();
  KVD_CHECK(known != nullptr);
  CheckAgreement(*known);
  CheckReads();
  CountOperations(*known);
}

void World::CountOperations(const shardctrler::State& state) {
  using shardctrler::OperationKind;
  for (const auto& [id, store] : state.stores())
    report_.drained += store.state == shardctrler::StoreState::kDraining ? 1 : 0;
  for (const auto& [id, o] : state.operations()) {
    bool done = o.phase == shardctrler::Phase::kDone;
    if (!done) ++report_.cancelled;
    if (!done) continue;
    report_.load_splits += o.kind == OperationKind::kSplit && o.reason.starts_with("load") ? 1 : 0;
    report_.small_merges +=
        o.kind == OperationKind::kMerge && o.reason.starts_with("small") ? 1 : 0;
    switch (o.kind) {
      case OperationKind::kMove: ++report_.moved; break;
      case OperationKind::kSplit: ++report_.split; break;
      case OperationKind::kMerge: ++report_.merged; break;
      case OperationKind::kCreateGroup: ++report_.groups_made; break;
      case OperationKind::kChangeReplicas: ++report_.replica_changes; break;
      case OperationKind::kRetireGroup:
      case OperationKind::kRestartGroup: break;
    }
  }
}

}  // namespace kvd::sim
