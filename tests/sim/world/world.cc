#include "tests/sim/world/world.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "server/controller/standby/standby_role.h"
#include "server/controller/standby/standby_rules.h"

namespace kvd::sim {

World::World(const WorldOptions& options)
    : options_(options),
      own_scheduler_(options.seed),
      scheduler_(options.scheduler != nullptr ? *options.scheduler : own_scheduler_),
      network_(&scheduler_),
      targets_(options.seed ^ 0x7a26e7),
      fault_points_(Random(options.seed ^ 0x5eed), kFaultPointCount),
      operation_random_(options.seed ^ 0x09e7a7e),
      clock_random_(options.seed ^ 0xC10C),
      disk_random_(options.seed ^ 0xD15C),
      damage_random_(options.seed ^ 0xDA3A6E),
      loss_random_(options.seed ^ 0x10575),
      copy_random_(options.seed ^ 0xC0B1) {
  DrawOptions();
  DrawLayerLimits();
  crowded_ = operation_random_.Chance(0.1);
  network_faults_ = network_.faults;
  other_after_event_ = std::exchange(scheduler_.after_event, [this] { AfterEvent(); });
  if (options_.outputs)
    outputs_ = std::make_unique<OutputWork>(this, &report_, options_.seed ^ 0x0a7b);
  if (options_.jobs) jobs_ = std::make_unique<JobWork>(this, &report_, options_.seed ^ 0x10b5);
  if (options_.bulk) {
    bulk_ = std::make_unique<BulkWork>(this, &report_, options_.seed ^ 0xb01c,
                                       std::max(options_.stores, 1));
  }
  Bootstrap();
}

World::~World() { scheduler_.after_event = other_after_event_; }

void World::AfterEvent() {
  oracle_.Check();
  if (other_after_event_) other_after_event_();
}

void World::DrawOptions() {
  Random& random = scheduler_.random();
  auto& host = store_options_.host;
  host.core.election_timeout_min = milliseconds(600);
  host.log_entries_kept = random.Chance(0.5) ? 20 : 5000;
  if (options_.seed / 13 % 3 == 2) host.log_bytes_retained = 1 << 20;
  // Writes that wait for the next round share an entry.
  if (options_.seed / 2 % 2 == 1) host.core.rounds.bytes_max = 256 << 10;
  // So that groups on all loops wait for each other, even with few clients.
  if (options_.seed % 4 == 3) host.core.rounds.gather_commands_min = 1;
  host.truncate_interval = milliseconds(200);
  host.snapshot.give_up_after = milliseconds(3000);
  host.snapshot.resend_after = milliseconds(300);
  store_options_.group.retention =
      random.Chance(0.4) ? milliseconds(2000) : std::chrono::minutes(10);
  if (options_.retention > Duration::zero()) store_options_.group.retention = options_.retention;
  store_options_.group.snapshot_chunk_bytes = random.Between(500, 4000);
  store_options_.group.row_cache_bytes = random.Chance(0.5) ? 0 : 1 << 20;
  constexpr size_t kChangesBytes[] = {0, 500, 5'000, 16 << 20};
  store_options_.group.changes_bytes_max = kChangesBytes[options_.seed / 11 % 4];
  store_options_.group.resolved_rows_max = static_cast<uint32_t>(random.Between(1, 20));
  store_options_.group.resolved_keys_max = static_cast<uint32_t>(random.Between(1, 40));
  if (options_.seed % 3 == 1) store_options_.group.exported_look_ups_max = 1;
  if (options_.seed % 4 != 0) store_options_.group.gap_lookups_min = 1;
  if (options_.seed % 5 == 3) store_options_.group.apply_read_bytes_max = 1 + options_.seed % 100;
  store_options_.jobs = options_.jobs;
  store_options_.targets = &targets_;
  // Everything, or a part, has to be read from disk.
  constexpr double kCold[] = {0, 0, 0, 0.3, 1};
  store_options_.cold = kCold[options_.seed / 7 % 5];
  constexpr size_t kLoops[] = {0, 0, 2, 3};
  store_options_.loops = kLoops[options_.seed / 3 % 4];
  store_options_.disk.cold = kCold[options_.seed / 5 % 5];
  auto& node = store_options_.node;
  node.cores = options_.cores;
  node.report_interval = milliseconds(random.Between(200, 1000));
  node.controller.by_hand = options_.by_hand;
  node.controller.schedule_interval = milliseconds(200);
  if (options_.seed % 5 < 2)
    node.dispatcher.watch = SmallWatchBudgets(store_options_.group.changes_bytes_max);
  node.importer.chunk_bytes = random.Between(20, 400);
  node.importer.bytes_per_second = random.Chance(0.5) ? 0 : 20'000;
  node.controller.driver.last_round_bytes_max = random.Between(50, 500);
  if (options_.upgrade) {
    store_options_.loops = options_.seed % 11 == 0 ? 8 : 2 + options_.seed / 3 % 2;
    host.core.rounds.bytes_max = 256 << 10;
    node.program_version = kBatchedEntryClusterVersion - 1;
  }
  if (!options_.faults) return;
  fault_rate_ = random.Chance(0.1) ? 0 : random.Chance(0.5) ? 0.3 : random.Chance(0.5) ? 1 : 3;
  if (random.Chance(0.6)) network_.faults.loss = static_cast<double>(random.Below(15)) / 100;
  if (random.Chance(0.5)) network_.faults.duplication = static_cast<double>(random.Below(20)) / 100;
  if (random.Chance(0.5)) network_.faults.late_chance = static_cast<double>(random.Below(15)) / 100;
  if (random.Chance(0.5)) network_.faults.delay_max = milliseconds(random.Between(1, 30));
  if (random.Chance(0.3)) store_options_.disk.slow_chance = 0.02;
  if (random.Chance(0.5)) network_.faults.late_max = milliseconds(random.Between(100, 4000));
  // Then nobody may count on leases: reads go by ReadIndex, and everything else must hold.
  clocks_beyond_bound_ = random.Chance(0.1);
  if (clocks_beyond_bound_) store_options_.group.read_mode = raft::ReadMode::kReadIndex;
}

// Small enough that the few keys of a simulated change take every path.
void World::DrawLayerLimits() {
  Random random(options_.seed ^ 0x1a7e5);
  storage::LayerLimits& limits = store_options_.group.layer_limits;
  if (random.Chance(0.8)) limits.step_versions = random.Between(1, 12);
  if (random.Chance(0.3)) limits.step_bytes = random.Between(1, 500);
  if (random.Chance(0.7)) limits.file_bytes = random.Between(1, 600);
  if (random.Chance(0.7)) limits.expanded_bytes = random.Chance(0.6) ? 0 : random.Between(1, 2000);
  if (random.Chance(0.3)) limits.tombstones = random.Below(4);
  if (random.Chance(0.5)) limits.compacted_bytes = random.Below(500);
  store_options_.group.import_file_bytes = random.Between(500, 6000);
}

bool World::Await(const std::function<bool()>& condition, Duration limit) {
  auto end = scheduler_.now() + limit;
  while (!condition()) {
    if (scheduler_.now() >= end || !scheduler_.RunOne()) return false;
    for (auto& [id, store] : stores_) {
      const node::StandbyRole* role = store->running() ? store->node().standby() : nullptr;
      if (role != nullptr) node::CheckState(role->record());
    }
  }
  return true;
}

NodeStore* World::Leader(GroupId group) {
  NodeStore* leader = nullptr;
  Term term;
  for (auto& [id, store] : stores_) {
    if (!store->running()) continue;
    const raft::HostSet& host = *store->process().host;
    if (!host.Has(group) || !host.core(group).IsLeader() || host.core(group).term() < term)
      continue;
    leader = store.get();
    term = host.core(group).term();
  }
  return leader;
}

const shardctrler::State* World::state() {
  NodeStore* leader = Leader();
  if (leader == nullptr || leader->node().controller() == nullptr ||
      !leader->node().controller()->ready())
    return nullptr;
  return &leader->node().controller()->state();
}

void World::Control(const shardctrler::Command& command,
                    std::function<void(absl::StatusOr<shardctrler::Result>)> done) {
  NodeStore* leader = Leader();
  if (leader == nullptr || leader->node().controller() == nullptr) {
    if (done) done(absl::UnavailableError("no leader"));
    return;
  }
  leader->process().loop->Post([node = &leader->node(), command, done] {
    if (node->controller() == nullptr) return;
    node->controller()->Propose(command, [done](const auto& result) {
      if (done) done(result);
    });
  });
}

absl::StatusOr<shardctrler::Result> World::ControlNow(const shardctrler::Command& command) {
  std::optional<absl::StatusOr<shardctrler::Result>> answer;
  Await([&] { return state() != nullptr; });
  Control(command, [&](absl::StatusOr<shardctrler::Result> result) { answer = std::move(result); });
  if (!Await([&] { return answer.has_value(); }))
    return absl::UnavailableError("the controller did not answer");
  return *std::move(answer);
}

shardctrler::Phase World::AwaitOperation(OperationId id, Duration limit) {
  shardctrler::Phase phase = shardctrler::Phase::kRunning;
  Await(
      [&] {
        const shardctrler::State* known = state();
        const shardctrler::Operation* o = known == nullptr ? nullptr : known->FindOperation(id);
        if (o != nullptr) phase = o->phase;
        return !shardctrler::IsOpen(phase);
      },
      limit);
  return phase;
}

void World::StartClients(int count) {
  WorkloadOptions workload;
  workload.stores = std::max(options_.stores, 1);
  workload.multi_get_chance = 0.05;
  for (int i = 0; i < count; ++i) {
    clients_.push_back(
        std::make_unique<SimClient>(&scheduler_, &network_, 1000 + clients_.size(), workload));
    clients_.back()->Start();
  }
}

void World::StopClients() {
  for (auto& client : clients_) client->Stop();
  KVD_CHECK(Await([&] {
    return std::all_of(clients_.begin(), clients_.end(),
                       [](const auto& client) { return client->idle(); });
  }));
}

void World::MaybeGrow() {
  // A grown cluster can lose more.
  if (!options_.faults || !loss_random_.Chance(0.6)) return;
  Await([this] { return Grown(); }, std::chrono::seconds(30));
  if (options_.operations && operation_random_.Chance(0.5)) Spread();
}

bool World::StartFaults() {
  network_.faults = network_faults_;
  faulting_ = options_.faults;
  const bool faults = faulting_ && fault_rate_ > 0;
  fault_points_.set_active(faults);
  working_ = true;
  if (faults) {
    ScheduleFault();
    if (clock_random_.Chance(0.3)) ScheduleClock();
    if (disk_random_.Chance(0.3)) ScheduleDisk();
    if (damage_random_.Chance(0.3)) ScheduleDamage();
    if (loss_random_.Chance(0.3)) ScheduleLoss();
    if (copy_random_.Chance(0.2)) ScheduleCopy();
  }
  if (options_.operations) ScheduleOperation();
  return faults;
}

void World::StopFaults() {
  faulting_ = working_ = false;
  fault_points_.set_active(false);
}

void World::Recover() {
  Heal();
  // A sync that outlasts the election timeout is a pause, and makes a leader hand over.
  for (auto& [id, store] : stores_) store->LimitSlowSyncs(milliseconds(400));
  GiveUpTheForgotten();
}

WorldReport World::Run(ExtraWork* extra) {
  StartClients(options_.clients);
  MaybeGrow();
  if (extra != nullptr) extra->SetUp();
  // Crashes can delay an upgrade until the end of the run, so most upgrades finish before them.
  bool upgrades_early = options_.upgrade && options_.seed / 2 % 5 != 0;
  if (upgrades_early) {
    ScheduleUpgrades();
    auto upgraded = [](const auto& item) {
      NodeStore& store = *item.second;
      return store.running() && store.node().identity().version == kProgramClusterVersion;
    };
    Await([&] { return std::ranges::all_of(stores_, upgraded); });
  }
  const bool faults = StartFaults();
  if (options_.upgrade && !upgrades_early) ScheduleUpgrades();
  ScheduleScan();
  // These clients multiply the duration of a run, and runs without an upgrade cover them.
  if (!options_.upgrade || options_.seed % 13 < 2) StartNewerClients();
  if (options_.watches) {
    watches_ = std::make_unique<Watches>(this, &report_, options_.seed, BusyPrefix());
    watches_->Start();
  }
  if (outputs_) outputs_->Start();
  if (jobs_) jobs_->Start();
  if (bulk_) bulk_->Start();
  if (extra != nullptr) extra->Start(faults);
  Elapse(options_.duration);
  StopFaults();
  if (extra != nullptr) extra->Stop();
  if (outputs_) outputs_->Stop();
  if (jobs_) jobs_->Stop();
  Recover();
  if (bulk_) {
    // Under heavy faults few changes commit. These meet replicas that are still catching up.
    Elapse(std::chrono::seconds(4));
    bulk_->Stop();
  }
  // While they go on, replicas are hardly ever at the same index.
  for (auto& client : transfers_) client->Stop();
  for (auto& holder : lease_holders_) holder->Stop();
  for (auto& client : list_appends_) client->Stop();
  if (extra != nullptr) extra->Finish();
  // A move copies the whole history that a schedule has pinned, one chunk at a time.
  const size_t chunk_bytes = store_options_.node.importer.chunk_bytes;
  // Watches still advance the clocks. At the rate of the heartbeats, a follower learns of each such
  // entry's commit only with the next one.
  Settle(std::chrono::seconds(120 * std::max<size_t>(1, 100 / chunk_bytes)), /*lag=*/1);
  CheckTransfers();
  CheckLists();
  CheckEndingKeys();
  CheckLeases();
  StopClients();
  if (options_.watches) CheckWatches();
  ReadEverything();
  // Something may have been begun at the last moment.
  Settle();
  VerifyReplicas();
  if (options_.faults && damage_random_.Chance(0.2)) {
    DamageTwoStates();
    VerifyReplicas();
  }
  Settle();
  Check();
  if (extra != nullptr) extra->Check();
  CompleteReport();
  return report_;
}

void World::CompleteReport() {
  report_.messages_lost = network_.lost;
  report_.messages_doubled = network_.doubled;
  report_.messages_late = network_.late;
  report_.clocks_adrift = clocks_beyond_bound_ ? 1 : 0;
  for (auto& [id, store] : stores_) report_.states_rebuilt += store->rebuilds();
  report_.events = scheduler_.events();
  for (auto& client : ending_keys_) {
    report_.keys_ended += client->seen_ended();
    report_.timestamps_refused += client->refused_ahead();
  }
  for (auto& holder : lease_holders_) {
    report_.leases_granted += holder->granted();
    report_.leases_revoked += holder->revoked();
    report_.keys_held += holder->seen();
  }
  for (auto& client : transfers_) {
    report_.transfers += client->moved();
    report_.transfers_refused += client->refused();
    report_.audits += client->audits();
    report_.ranges_held += client->held();
  }
  for (auto& client : clients_) {
    report_.operations += client->operations();
    report_.unknown += client->unknown();
    report_.refused += client->refused();
  }
}

}  // namespace kvd::sim
