#include "tests/sim/harness/sim_store.h"

#include "proto/foundation/base/check.h"

namespace kvd::sim {

Process::~Process() {
  // In the reverse order of dependence; callbacks of dropped proposals may still run.
  change.reset();
  disk_watch.reset();
  host.reset();
  rebuilder.reset();
  dispatcher.reset();
  group.reset();
  log_store.reset();
  flush_timer.reset();
}

bool DamageState(storage::MemoryEngine* engine, Random& random) {
  using Rot = storage::MemoryEngine::Rot;
  if (engine->contents().empty()) return false;
  auto at = engine->contents().begin();
  std::advance(at, static_cast<ptrdiff_t>(random.Below(engine->contents().size())));
  // Blocks have checksums; a value has one of its own, for what happens to it elsewhere.
  auto version =
      storage::IsVersionKey(at->first) ? storage::DecodeVersion(at->second) : std::nullopt;
  bool value = version.has_value() && version->kind == storage::VersionKind::kValue;
  Rot rot = random.Chance(0.5) ? Rot::kUnreadable : Rot::kUnreadableFile;
  bool any = engine->Damage(at->first, value && random.Chance(0.4) ? Rot::kFlippedBit : rot);
  // A block is more than a pair.
  for (auto n = random.Below(4); n > 0 && any && ++at != engine->contents().end(); --n) {
    engine->Damage(at->first, Rot::kUnreadable);
  }
  return any;
}

void SimWorker::Run(std::unique_ptr<Job> job) {
  jobs_.push_back(std::move(job));
  if (timer_ == nullptr) Next();
}

void SimWorker::GoOn() {
  held_ = false;
  if (timer_ == nullptr) Next();
}

void SimWorker::Next() {
  if (held_ || jobs_.empty()) return;
  OutsideOfLoops thread;
  auto most = static_cast<uint64_t>(slice_max_.count());
  Duration took(static_cast<int64_t>(most == 0 ? 0 : loop_->random().Below(most)));
  timer_ = loop_->After(took, [this] {
    OutsideOfLoops thread;
    if (!held_ && !jobs_.front()->Step()) jobs_.pop_front();
    auto ran = std::move(timer_);
    Next();
  });
}

uint64_t SimDisk::FreeBytes() const {
  KVD_CHECK(!IsHeldUpByDisk());
  return free_;
}

uint64_t SimDisk::ReserveBytes() const {
  KVD_CHECK(!IsHeldUpByDisk());
  return reserve_;
}

void SimDisk::ReleaseReserve() {
  KVD_CHECK(!IsHeldUpByDisk());
  free_ += std::exchange(reserve_, 0);
}

bool SimDisk::CreateReserve(uint64_t bytes) {
  KVD_CHECK(!IsHeldUpByDisk());
  if (free_ < bytes) return false;
  free_ -= bytes - std::exchange(reserve_, bytes);
  return true;
}

SimStore::SimStore(Scheduler* scheduler, SimNetwork* network, StoreId id,
                   const StoreOptions& options)
    : scheduler_(scheduler), network_(network), id_(id), options_(options) {}

SimStore::~SimStore() {
  if (running()) network_->endpoints.erase(id_.value());
}

void SimStore::Format(ReplicaId replica, const raft::Configuration& configuration) {
  KVD_CHECK(!running());
  raft::LogWrite write;
  write.group = kGroup;
  write.replica = replica;
  write.reset = raft::SnapshotMeta{Index(), Term(), configuration};
  write.hard_state = raft::HardState();
  log_disk_.Apply(write);
}

// As the daemon does: gives up what is condemned or can't be opened. There are others, always.
void SimStore::OpenState() {
  shard::DataGroupOptions options = process_->snapshot_workers->In(options_.group);
  auto group = shard::DataGroup::Open(&engine_, kGroup, options);
  if (condemned_ || !group.ok()) {
    KVD_CHECK_MSG(condemned_ || !engine_.damaged().empty(), group.status().ToString());
    engine_ = storage::MemoryEngine();
    condemned_ = false;
    ++rebuilds_;
    group = shard::DataGroup::Open(&engine_, kGroup, options);
    KVD_CHECK_MSG(group.ok(), group.status().ToString());
  }
  process_->group = *std::move(group);
  if (options_.cold > 0) engine_.SetCold(options_.cold);
}

void SimStore::Start() {
  KVD_CHECK(!running() && formatted());
  ++starts_;
  lost_state_ = false;
  process_ = std::make_unique<Process>();
  Process& p = *process_;
  p.loop = std::make_unique<SimLoop>(scheduler_, options_.clock_rate, options_.wall_offset_ms);
  p.loop->set_on_crash([this] {
    Crash();
    if (on_crashed) on_crashed(*this);
  });
  p.disk_reader = std::make_unique<SimDiskReader>(scheduler_);
  p.transport = std::make_unique<SimTransport>(network_, id_);
  p.caller = std::make_unique<SimCaller>(network_, p.loop.get(), id_.value());
  p.log_store = std::make_unique<SimLogStore>(p.loop.get(), &log_disk_, options_.disk);
  raft::HostOptions host_options = options_.host;
  host_options.store = id_;
  host_options.disk_reader = p.disk_reader.get();
  p.host = std::make_unique<raft::HostSet>(std::vector<Loop*>{p.loop.get()}, p.log_store.get(),
                                           p.transport.get(), host_options);
  p.snapshot_workers = std::make_unique<SnapshotWorkers>(p.loop.get());
  auto logs = p.log_store->Load();
  KVD_CHECK(logs.ok() && logs->size() == 1);
  OpenState();
  p.group->on_applied = [this](const raft::Entry& entry, const shard::CommandResult& result) {
    if (on_applied) on_applied(*this, entry, result);
  };
  p.host->set_after_turn([this] {
    OutsideOfLoops checkers;
    if (after_turn) after_turn(*this);
  });
  p.worker = std::make_unique<SimWorker>(p.loop.get());
  p.verifier = std::make_unique<shard::Verifier>(p.loop.get(), p.worker.get(), nullptr);
  p.rebuilder = std::make_unique<shard::Rebuilder>(p.loop.get(), p.host.get());
  p.rebuilder->go_out = [this](const std::string&) {
    condemned_ = true;
    rebuilding_ = true;
    if (on_going_out) {
      OutsideOfLoops checkers;
      on_going_out(*this);
    }
    throw SimCrash();
  };
  p.verifier->on_damage = [&p](const absl::Status& damage) {
    p.rebuilder->Report(damage, shard::kVerifiedDamageDelay);
  };
  p.disk_worker = std::make_unique<SimWorker>(p.loop.get(), milliseconds(2));
  p.disk_watch = std::make_unique<shard::DiskWatch>(p.loop.get(), p.disk_worker.get(), p.host.get(),
                                                    &disk_, SimDisk::kMarks, [this](bool low) {
                                                      MayWaitForDisk reclaimer;
                                                      KVD_CHECK(!low || engine_.Flush().ok());
                                                    });
  p.group->Attach(p.loop.get(), p.host->HostOf(kGroup), p.verifier.get(), p.rebuilder.get(),
                  &p.disk_watch->guard(), p.disk_reader.get());
  absl::Status started = p.host->HostOf(kGroup)->StartGroup((*logs)[0], p.group.get());
  KVD_CHECK_MSG(started.ok(), started.ToString());
  p.router = std::make_unique<LoneRouter>(p.host.get(), p.group.get());
  p.dispatcher = std::make_unique<service::Dispatcher>(
      p.loop.get(), p.router.get(), p.caller.get(),
      service::Identity{kCluster, id_, AddressOf(id_.value())});
  p.group->on_leader_known = [&p] { p.dispatcher->OnLeaderKnown(kGroup); };
  // The others have not learned the cluster version.
  if ((id_.value() + starts_) % 5 != 0) p.host->EnableShortLeases();
  if ((id_.value() + starts_) % 3 != 0) p.group->EnableBatchedEntries();
  p.change = std::make_unique<node::ReplicaChange>(p.loop.get(), p.host.get(), p.group.get());
  AnswerNetwork();
  ScheduleFlush();
}

void SimStore::AnswerNetwork() {
  Process& p = *process_;
  SimLoop* loop = p.loop.get();
  auto& endpoint = network_->endpoints[id_.value()];
  endpoint.on_messages = [loop, &p](std::vector<raft::GroupMessage> messages) {
    loop->Post([&p, messages = std::move(messages)]() mutable {
      p.host->OnMessages(std::move(messages));
    });
  };
  endpoint.on_chunk = [loop, &p](StoreId from, raft::SnapshotChunk chunk) {
    loop->Post([&p, from, chunk = std::move(chunk)]() mutable {
      p.host->OnChunk(from, std::move(chunk));
    });
  };
  endpoint.on_unreachable = [loop, &p](StoreId store) {
    loop->Post([&p, store] { p.host->OnUnreachable(store); });
  };
  endpoint.on_ack = [loop, &p](raft::SnapshotAck ack) {
    loop->Post([&p, ack] { p.host->OnAck(ack); });
  };
  endpoint.on_request = [loop, &p](service::RequestItem item, service::ItemCallback done) {
    loop->Post([&p, item = std::move(item), done = std::move(done)]() mutable {
      p.dispatcher->Execute(std::move(item), std::move(done));
    });
  };
}

// In the background, as the real engine: flushes, and drops what nobody may ask for.
void SimStore::ScheduleFlush() {
  Process& p = *process_;
  p.flush_timer = p.loop->After(milliseconds(p.loop->random().Between(20, 800)), [this] {
    Process& p = *process_;
    OutsideOfLoops threads_of_the_engine;
    if (p.loop->random().Chance(0.7)) {
      KVD_CHECK(engine_.Flush().ok());
    } else {
      SimulateCompaction(&engine_, p.loop->random());
    }
    auto finished = std::move(p.flush_timer);
    ScheduleFlush();
  });
}

void SimStore::Crash() {
  KVD_CHECK(running());
  last_at_crash_ = core().log().last_index();
  lost_state_ = !has_state();
  rebuilding_ = rebuilding();
  network_->endpoints.erase(id_.value());
  network_->RefuseConnections(id_.value());
  process_->log_store->Crash(scheduler_->random());
  process_.reset();
  engine_.Crash();
}

void SimStore::LoseState() {
  if (running()) Crash();
  engine_ = storage::MemoryEngine();
  condemned_ = false;
  rebuilding_ = false;
  lost_state_ = true;
}

bool SimStore::DamageState(Random& random) { return sim::DamageState(&engine_, random); }

void SimStore::DamageLog(const std::set<Index>& places) {
  LogDisk::Group& group = log_disk_.groups.at(kGroup);
  for (Index index : places) {
    if (group.entries.contains(index)) group.damaged.insert(index);
  }
}

void SimStore::Lose() {
  if (running()) Crash();
  log_disk_ = LogDisk();
  engine_ = storage::MemoryEngine();
  condemned_ = false;
  rebuilding_ = false;
}

void SimulateCompaction(storage::MemoryEngine* engine, Random& random) {
  auto safe_point = [engine](GroupId group) {
    return shard::DurableSafePoint(*engine, group).value_or(Timestamp());
  };
  auto pin = [engine](GroupId group) {
    return storage::DurableLayerPin(*engine, group).value_or(Timestamp());
  };
  bool all = random.Chance(0.5);
  auto discarded = [engine](GroupId group) { return shard::DurableDiscarded(*engine, group); };
  engine->Collect(storage::GcFilter(safe_point, all, pin, discarded),
                  [&] { return all || random.Chance(0.5); });
}

}  // namespace kvd::sim
