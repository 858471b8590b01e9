#include "tests/sim/harness/node_store.h"

#include <algorithm>

#include "proto/foundation/base/check.h"

namespace kvd::sim {

NodeProcess::~NodeProcess() {
  // In the reverse order of dependence; callbacks of dropped proposals may still run.
  guest.reset();
  if (groups) groups->Detach();
  disk_watch.reset();
  host.reset();
  rebuilder.reset();
  node.reset();
  backups.reset();
  groups.reset();
  log_store.reset();
  flush_timer.reset();
}

NodeStore::NodeStore(Scheduler* scheduler, SimNetwork* network, StoreId id,
                     const NodeStoreOptions& options)
    : scheduler_(scheduler), network_(network), id_(id), options_(options) {}

NodeStore::~NodeStore() {
  if (running()) network_->endpoints.erase(id_.value());
}

void NodeStore::Format() {
  raft::LogWrite write;
  write.group = shardctrler::kControllerGroup;
  write.replica = ReplicaId(1);
  raft::Configuration alone;
  alone.voters = {{ReplicaId(1), id_}};
  write.reset = raft::SnapshotMeta{Index(), Term(), alone};
  write.hard_state = raft::HardState();
  log_disk_.Apply(write);
  auto* self = known_.add_stores();
  self->set_store_id(id_.value());
  self->set_address(address());
  auto* controller = known_.add_groups();
  controller->set_group_id(shardctrler::kControllerGroup.value());
  controller->add_replicas()->set_replica_id(1);
  controller->mutable_replicas(0)->set_store_id(id_.value());
}

// As the daemon does: gives up what is condemned or can't be opened. There are others, always.
void NodeStore::OpenStates(const std::vector<raft::GroupLog>& logs) {
  NodeProcess& p = *process_;
  std::vector<GroupId> ids;
  for (const raft::GroupLog& log : logs) {
    if (!log.removed) ids.push_back(log.group);
  }
  auto open = [&] {
    p.groups = std::make_unique<node::Groups>(
        &engine_, p.snapshot_workers->In(options_.group), [this](shard::DataGroup* g) {
          g->on_applied = [this, id = g->group()](const raft::Entry& entry,
                                                  const shard::CommandResult& result) {
            if (on_applied) on_applied(*this, id, entry, result);
          };
        });
    p.groups->SetAside(aside_);
    p.groups->keep_aside = [this](const node::SetAsideReplicas& aside) {
      KVD_CHECK(!IsHeldUpByDisk());
      aside_ = aside;
      return absl::OkStatus();
    };
    return p.groups->Open(ids);
  };
  absl::Status opened = open();
  if (!condemned_ && opened.ok()) return;
  KVD_CHECK_MSG(condemned_ || !engine_.damaged().empty(), opened.ToString());
  engine_ = storage::MemoryEngine();
  condemned_ = false;
  ++rebuilds_;
  opened = open();
  KVD_CHECK_MSG(opened.ok(), opened.ToString());
}

void NodeStore::MakeLoops() {
  NodeProcess& p = *process_;
  auto make = [this] {
    auto loop = std::make_unique<SimLoop>(scheduler_, options_.clock_rate, options_.wall_offset_ms);
    loop->set_on_crash([this] {
      // A flush runs in the background, so it can end between two writes of one task.
      if (scheduler_->events() % 2 == 0) KVD_CHECK(engine_.Flush().ok());
      Crash();
      if (on_crashed) on_crashed(*this);
    });
    return loop;
  };
  p.loop = make();
  for (size_t i = 0; i < options_.loops; ++i) p.group_loops.push_back(make());
  std::vector<SimLoop*> all = {p.loop.get()};
  for (auto& loop : p.group_loops) {
    loop->set_visitor(p.loop.get());
    all.push_back(loop.get());
  }
  for (SimLoop* loop : all) {
    for (SimLoop* other : all) {
      if (other != loop) loop->AddSibling(other);
    }
  }
}

void NodeStore::Start() {
  KVD_CHECK(!running() && !lost_);
  ++starts_;
  lost_state_ = false;
  process_ = std::make_unique<NodeProcess>();
  NodeProcess& p = *process_;
  MakeLoops();
  p.disk_reader = std::make_unique<SimDiskReader>(scheduler_);
  p.transport = std::make_unique<SimTransport>(network_, id_);
  uint64_t life = id_.value() << 32 | starts_;
  p.transport->sender = [this, life, count = log_disk_.count] {
    return SimSender{life, count, log_disk_.count, address(), process_->node->issued()->Highest()};
  };
  p.caller = std::make_unique<SimCaller>(network_, p.loop.get(), id_.value());
  p.log_store = std::make_unique<SimLogStore>(p.loop.get(), &log_disk_, options_.disk);
  raft::HostOptions host_options = options_.host;
  host_options.store = id_;
  host_options.disk_reader = p.disk_reader.get();
  std::vector<Loop*> loops;
  for (auto& loop : p.group_loops) loops.push_back(loop.get());
  if (loops.empty()) loops.push_back(p.loop.get());
  for (Loop* loop : loops) {
    p.forwarders.push_back(
        std::make_unique<SimCaller>(network_, static_cast<SimLoop*>(loop), id_.value()));
  }
  p.host =
      std::make_unique<raft::HostSet>(loops, p.log_store.get(), p.transport.get(), host_options);
  p.host->set_after_turn([this] {
    OutsideOfLoops checkers;
    if (after_turn) after_turn(*this);
  });
  p.worker = std::make_unique<SimWorker>(p.loop.get());
  p.snapshot_workers = std::make_unique<SnapshotWorkers>(p.loop.get());
  p.verifier = std::make_unique<shard::Verifier>(p.loop.get(), p.worker.get(), nullptr);
  p.rebuilder = std::make_unique<shard::Rebuilder>(p.loop.get(), p.host.get());
  p.rebuilder->go_out = [this](const std::string&) {
    condemned_ = true;
    for (GroupId group : process_->host->groups()) given_up_.insert(group);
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
  StartNode();
  AnswerNetwork();
  ScheduleFlush();
}

void NodeStore::PauseDisk(bool paused) {
  log_disk_.paused = paused;
  if (!running()) return;
  paused ? process_->disk_worker->Hold() : process_->disk_worker->GoOn();
}

void NodeStore::StartNode() {
  NodeProcess& p = *process_;
  auto logs = p.log_store->Load();
  KVD_CHECK(logs.ok());
  OpenStates(*logs);
  node::NodeOptions node_options = options_.node;
  node_options.store = id_;
  node_options.cluster = kCluster;
  node_options.identity = identity_;
  node_options.marked_version = marked_version_;
  node_options.life = id_.value() << 32 | starts_;
  node_options.count_at_start = log_disk_.count;
  node_options.disk_space = [this] {
    const storage::DiskGuard& guard = process_->disk_watch->guard();
    return node::DiskSpace{guard.free_bytes(), guard.size_bytes(), guard.state() != DiskState::kOk};
  };
  std::vector<service::Forwarder*> forwarders;
  for (auto& forwarder : p.forwarders) forwarders.push_back(forwarder.get());
  p.node = std::make_unique<node::Node>(p.loop.get(), p.host.get(), p.groups.get(), p.caller.get(),
                                        forwarders, node_options);
  if (options_.jobs) {
    p.jobs = std::make_unique<SimJobs>(p.loop.get(), id_, &job_disk_);
    p.jobs->set_node(p.node.get());
    p.node->RunJobs(p.jobs.get());
  }
  if (options_.targets != nullptr) {
    p.backups = std::make_unique<SimBackupHost>(p.loop.get(), options_.targets);
    p.node->RunBackups(p.backups.get());
  }
  p.node->Remember(known_);
  p.node->mark_version = [this](uint32_t version) {
    if (marked_version_ >= version) return absl::OkStatus();
    process_->disk_worker->Run(MakeJob([this, version] {
      marked_version_ = std::max(marked_version_, version);
      process_->loop->Post([this] { process_->node->ReportSoon(); });
    }));
    return absl::UnavailableError("the mark is not durable yet");
  };
  p.node->copies()->Remember(counts_);
  p.node->on_old_copy = [this](uint64_t) {
    knows_old_copy_ = true;
    throw SimCrash();
  };
  // Messages can be later than kLateMessagesMax here. The daemon then exits, and is restarted.
  p.node->on_second_copy = [] { throw SimCrash(); };
  p.node->on_identity = [this](const ClusterIdentity& now) { identity_ = now; };
  p.node->on_routing = [this] { known_ = process_->node->Known(); };
  absl::Status started =
      p.groups->Start({p.loop.get(), p.host.get(), p.verifier.get(), p.rebuilder.get(),
                       &p.disk_watch->guard(), p.disk_reader.get()},
                      *std::move(logs));
  KVD_CHECK_MSG(started.ok(), started.ToString());
  p.node->Start();
  if (options_.cold > 0) engine_.SetCold(options_.cold);
}

void NodeStore::AnswerNetwork() {
  NodeProcess& p = *process_;
  SimLoop* loop = p.loop.get();
  Loop* transport_loop = p.host->loop(0);
  auto& endpoint = network_->endpoints[id_.value()];
  endpoint.on_messages = [loop = transport_loop, &p](std::vector<raft::GroupMessage> messages) {
    loop->Post([&p, messages = std::move(messages)]() mutable {
      p.host->OnMessages(std::move(messages));
    });
  };
  // Nothing comes out of a connection that has ended.
  auto ended = std::make_shared<std::set<uint64_t>>();
  auto greeted = std::make_shared<std::set<uint64_t>>();
  endpoint.admit = [&p, transport_loop, ended, greeted](StoreId from, const SimSender& sender) {
    if (ended->contains(sender.life)) return false;
    RunsLoop messages_arrive_there(transport_loop);
    raft::StoreCopies& copies = *p.node->copies();
    if (sender.life == 0) return true;
    if (!copies.Admit(from, sender.count_at_start, sender.life, p.loop->Now())) return false;
    copies.Raise(from, sender.log_count);
    // Told once, as the connection is made.
    if (greeted->insert(sender.life).second) p.node->NoteAddress(from, sender.address);
    p.node->issued()->Hear(sender.issued);
    return !copies.HoldsBack(from);
  };
  endpoint.on_ended = [&p, ended](StoreId from, uint64_t life) {
    ended->insert(life);
    p.node->copies()->Ended(from, life);
  };
  endpoint.on_chunk = [loop = transport_loop, &p](StoreId from, raft::SnapshotChunk chunk) {
    loop->Post([&p, from, chunk = std::move(chunk)]() mutable {
      p.host->OnChunk(from, std::move(chunk));
    });
  };
  endpoint.on_unreachable = [loop = transport_loop, &p](StoreId store) {
    loop->Post([&p, store] { p.host->OnUnreachable(store); });
  };
  endpoint.on_ack = [loop = transport_loop, &p](raft::SnapshotAck ack) {
    loop->Post([&p, ack] { p.host->OnAck(ack); });
  };
  // Connections are spread over the loops.
  endpoint.on_request = [this, &p](service::RequestItem item, service::ItemCallback done) {
    // The SDK retries a read with an unknown outcome, and would hide the error from the checkers.
    if (item.has_get() || item.has_multi_get() || item.has_scan()) {
      done = [respond = std::move(done)](service::ResponseItem response) {
        KVD_CHECK_MSG(ReasonOf(service::ErrorOf(response)) != ErrorReason::kOutcomeUnknown,
                      "a read has an unknown outcome: " + response.error().message());
        respond(std::move(response));
      };
    }
    size_t i = p.host->size() == 1 ? 0 : scheduler_->random().Below(p.host->size());
    p.host->loop(i)->Post([&p, i, item = std::move(item), done = std::move(done)]() mutable {
      p.node->lane(i).dispatcher().Execute(std::move(item), std::move(done));
    });
  };
  endpoint.on_store_request = [loop, &p](internal::v1::StoreRequest request, node::StoreDone done) {
    loop->Post([&p, request = std::move(request), done = std::move(done)]() mutable {
      p.node->Handle(std::move(request), std::move(done));
    });
  };
}

// In the background, as the real engine: flushes, and drops what nobody may ask for.
void NodeStore::ScheduleFlush() {
  NodeProcess& p = *process_;
  p.flush_timer = p.loop->After(milliseconds(p.loop->random().Between(20, 800)), [this] {
    NodeProcess& p = *process_;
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

void NodeStore::Crash() {
  KVD_CHECK(running());
  lost_state_ = !HasStates();
  std::erase_if(given_up_, [this](GroupId group) { return !Rebuilds(group); });
  network_->endpoints.erase(id_.value());
  network_->RefuseConnections(id_.value());
  const uint64_t life = id_.value() << 32 | starts_;
  network_->ended.insert(life);
  for (auto& [node, endpoint] : network_->endpoints) {
    if (!endpoint.on_ended) continue;
    // The machine answers that the connection is gone, unless nothing gets through.
    network_->Carry(id_.value(), node, false, [network = network_, node = node, id = id_, life] {
      auto& there = network->endpoints[node];
      if (there.on_ended) there.on_ended(id, life);
    });
  }
  counts_ = process_->node->copies()->All();
  process_->log_store->Crash(scheduler_->random());
  process_.reset();
  engine_.Crash();
}

NodeStore::Copy NodeStore::TakeCopy() const {
  Copy copy{log_disk_, engine_, known_, identity_, marked_version_, aside_};
  copy.engine.Crash();
  return copy;
}

uint64_t NodeStore::CountOf(StoreId store) const {
  if (running()) return process_->node->copies()->CountOf(store);
  auto known = counts_.find(store);
  return known == counts_.end() ? 0 : known->second.log_count;
}

void NodeStore::PutBack(const Copy& copy) {
  ++network_->put_back[id_.value()];
  if (running()) Crash();
  log_disk_ = copy.log_disk;
  engine_ = copy.engine;
  known_ = copy.known;
  identity_ = copy.identity;
  marked_version_ = copy.marked_version;
  aside_ = copy.aside;
  old_copy_ = true;
}

void NodeStore::MoveTo(Node address, std::vector<std::string> seeds) {
  KVD_CHECK(!running());
  options_.node.address = AddressOf(address);
  options_.node.seeds = std::move(seeds);
  network_->moved[id_.value()] = address;
}

void NodeStore::LoseState() {
  if (running()) Crash();
  engine_ = storage::MemoryEngine();
  condemned_ = false;
  given_up_.clear();
  lost_state_ = true;
}

void NodeStore::Lose() {
  if (running()) Crash();
  log_disk_ = LogDisk();
  job_disk_ = SimJobDisk();
  engine_ = storage::MemoryEngine();
  given_up_.clear();
  lost_ = true;
}

bool NodeStore::DamageState(Random& random) { return sim::DamageState(&engine_, random); }

void NodeStore::DamageLog(GroupId group, const std::set<Index>& places) {
  LogDisk::Group& log = log_disk_.groups.at(group);
  for (Index index : places) {
    if (log.entries.contains(index)) log.damaged.insert(index);
  }
}

bool NodeStore::HasStates() const {
  for (GroupId group : process_->host->groups()) {
    const node::LocalGroup* local = process_->groups->Find(group);
    if (process_->host->core(group).NeedsState()) return false;
    if (local != nullptr && local->group->installing()) return false;
  }
  return true;
}

bool NodeStore::Rebuilds(GroupId group) const {
  if (!given_up_.contains(group)) return false;
  if (!running() || condemned_) return true;
  return process_->host->Has(group) && process_->host->core(group).NeedsState();
}

bool NodeStore::StateIsWhole() const {
  // What was found damaged is given up even if it has been collected since.
  bool found = running() && !process_->rebuilder->damage().empty();
  return engine_.damaged().empty() && !condemned_ && !found;
}

bool NodeStore::Mends() const {
  if (!running()) return condemned_ || lost_state_;
  return condemned_ || !process_->rebuilder->damage().empty() || !HasStates();
}

bool NodeStore::IsWhole() const {
  if (lost_ || old_copy_ || !StateIsWhole() || (running() ? !HasStates() : lost_state_))
    return false;
  return std::none_of(log_disk_.groups.begin(), log_disk_.groups.end(), [](const auto& group) {
    return !group.second.record.removed && !group.second.damaged.empty();
  });
}

}  // namespace kvd::sim
