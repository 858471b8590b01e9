#include "server/daemon/store.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "proto/foundation/runtime/background_pace.h"
#include "server/daemon/config/machine_limits.h"
#include "server/daemon/disk/file_check.h"

namespace kvd::server {
namespace {

raft::HostOptions HostOptionsOf(const ServerOptions& options, StoreId store, DiskReader* reader,
                                const PromiseLimit& promises) {
  raft::HostOptions host;
  host.store = store;
  host.disk_reader = reader;
  host.core.election_timeout_min = milliseconds(options.election_timeout_ms);
  host.core.heartbeat_interval = milliseconds(options.heartbeat_ms);
  host.core.lease_duration = milliseconds(options.election_timeout_ms * 9 / 10);
  host.core.earlier_promises_end = promises.earlier_promises_end();
  host.core.follower_reads = options.read_mode == "lease";
  host.core.rounds.bytes_max = 256 << 10;
  host.core.cache_bytes_max = MemoryShare(options, 8 << 20, 128);
  // A turn of the loop: 250 entries of 1 KiB take 25 ms if old values are read for each.
  host.core.apply_bytes_max = 256 << 10;
  host.tick_interval = milliseconds(std::max<uint64_t>(options.heartbeat_ms / 5, 2));
  host.retain_up_to_state_size = options.log_keep_mb == 0;
  host.log_bytes_retained = (options.log_keep_mb == 0 ? 1024 : options.log_keep_mb) << 20;
  // A start reads this part of the log into memory.
  host.log_bytes_kept = std::min<uint64_t>({host.log_bytes_retained, OwnLimits().memory_bytes / 16,
                                            MemoryShare(options, host.log_bytes_kept, 16)});
  host.snapshot.window_chunks = 16;
  return host;
}

node::NodeOptions NodeOptionsOf(const Store::Environment& e, const DiskRoom* disk) {
  const StoreIdentity& identity = e.files->identity();
  node::NodeOptions node;
  node.cluster = identity.cluster;
  node.store = identity.store;
  node.address = AddressOf(e.options);
  node.nonce = identity.nonce;
  node.identity = identity.identity;
  node.marked_version = identity.marked;
  node.life = e.network->life();
  node.count_at_start = e.network->log_count_at_start();
  node.seeds = e.options.join;
  node.invited_only = RequiresTls(e.options) && !e.options.join_by_certificate;
  node.cores = CoresOf(e.options);
  node.quota_period_us = OwnLimits().quota_period_us;
  node.background_bytes_per_second = e.options.background_rate_mb << 20;
  node.labels = LabelsOf(e.options);
  node.disk_space = [disk] { return disk->Space(); };
  service::DispatcherOptions& limits = node.dispatcher;
  limits.leases = CountInMemoryShare(e.options, limits.leases, 320, 16);
  limits.etcd_leases = CountInMemoryShare(e.options, limits.etcd_leases, 320, 16);
  limits.watch.polls_max = CountInMemoryShare(e.options, limits.watch.polls_max, 2 << 10, 16);
  node.cpu_pressure = CpuPressure;
  node.controller.silence_min = GoneAfter(e.options);
  return node;
}

// A store on a replaced disk receives its replicas one after another. It has not caught up while a
// group still counts on its predecessor.
bool IsCaughtUp(const raft::HostSet& hosts, node::Node& node) {
  for (const auto& [id, store] : node.routing().stores()) {
    if (!store.gone || store.address != node.options().address) continue;
    for (const auto& [group, members] : node.routing().groups()) {
      if (std::ranges::count(members, id, &client::Routing::Member::store) > 0) return false;
    }
  }
  return std::ranges::all_of(hosts.groups(),
                             [&](GroupId group) { return hosts.HostOf(group)->IsCaughtUp(group); });
}

void LogUnrepairable(GroupId group, Index index) {
  spdlog::critical(
      "entry {} of group {} is corrupt on this store, may have been committed, and no replica can "
      "provide it: this replica neither votes nor serves requests; restore a copy of the replica, "
      "or restore the data from a backup",
      index.value(), group.value());
}

}  // namespace

Store::Store(const Environment& e)
    : environment_(e),
      promise_limit_(e.files->path(), e.options.election_timeout_ms, e.loop->Now()),
      hosts_(e.group_loops, e.databases->log(), e.network->transport(),
             HostOptionsOf(e.options, e.files->identity().store, e.databases->reader(),
                           promise_limit_)),
      verifier_(e.loop, &worker_,
                [databases = e.databases] {
                  return std::make_unique<FileCheck>(databases->log(), databases->engine());
                }),
      rebuild_(e.loop, &hosts_, &worker_,
               {e.files->path(), e.states->given_up(), e.options.start_anew}),
      disk_(e.loop, e.databases, &e.files->directory()),
      node_(e.loop, &hosts_, e.states->groups(), e.network->caller(), e.network->forwarders(),
            NodeOptionsOf(e, &disk_)),
      membership_(e.loop, &worker_, e.files, &writer_, &node_, e.network->transport()),
      identity_watch_({e.loop, e.files, &writer_, e.databases->log(), &node_,
                       e.network->transport(), e.options.start_anew}),
      log_counts_(&writer_, e.files->path(), node_.copies()),
      status_log_(e.files->identity().store) {
  hosts_.set_on_unrepairable(LogUnrepairable);
  for (size_t i = 0; i < hosts_.size(); ++i) {
    hosts_.host(i)->on_copy_ended = LogCopyEnd;
    hosts_.host(i)->on_elected = LogElection;
  }
  verifier_.on_damage = [this](const absl::Status& damage) {
    rebuild_.rebuilder()->Report(damage, shard::kVerifiedDamageDelay);
  };
  e.network->Connect(&node_, &hosts_);
}

absl::Status Store::Start() {
  if (absl::Status raised = promise_limit_.Raise(); !raised.ok()) return raised;
  node_.groups().on_keyspace_erased = [this](GroupId group) { disk_.CompactErased(group); };
  auto logs = environment_.databases->TakeLogs();
  if (!logs.ok()) return logs.status();
  disk_.Start(&hosts_, environment_.group_loops);
  absl::Status started = environment_.states->groups()->Start(
      {environment_.loop, &hosts_, &verifier_, rebuild_.rebuilder(), &disk_.guard(),
       environment_.databases->reader()},
      *std::move(logs));
  if (started.ok()) started = membership_.NoteStarted();
  if (started.ok()) node_.Start();
  if (started.ok()) pacer_.Start();
  return started;
}

void Store::Watch() {
  Loop* loop = environment_.loop;
  Duration pause =
      membership_.IsNew() ? milliseconds(10) : UntilNext(loop->Now(), milliseconds(1000));
  timer_ = loop->After(pause, [this] { Watch(); });
  // It knows who owns what, and each group here has a leader and a state.
  serves_ = !node_.routing().shards().empty() && CanServe(hosts_);
  on_serves(serves_);
  caught_up_until_ =
      std::chrono::steady_clock::now() + std::chrono::seconds(IsCaughtUp(hosts_, node_) ? 2 : 0);
  ElectOnlyVoters(&hosts_);
  std::vector<GroupView> groups = ViewGroups(hosts_);
  rebuild_.Watch(groups);
  membership_.Watch(groups);
  disk_.Watch(environment_.files->identity().identity.version,
              std::ranges::any_of(groups, [](const GroupView& group) {
                return group.configuration.Members().size() > 1;
              }));
  hosts_.SetPressure(disk_.Pressure(node_.identity().version));
  log_counts_.Keep();
  promise_limit_.MaybeLower(loop->Now(), &writer_);
  status_log_.NoteCopies(node_.DataCopies());
  status_log_.NoteDisks(node_.routing(), hosts_, disk_.guard());
  status_log_.NoteSyncWait(loop->Now(), hosts_.SyncWait());
  status_log_.NoteLeaders(groups);
  role_log_.Note(&node_);
  if (node_.controller() != nullptr) status_log_.NoteOperations(node_.controller()->state());
}

void Store::HandOver() {
  timer_.reset();
  pacer_.Stop();
  identity_watch_.Stop();
  membership_.Stop();
  HandOverAll(&hosts_);
}

void Store::Stop() {
  node_.Stop();
  environment_.states->groups()->Detach();
  disk_.Stop();
  rebuild_.Stop();
  for (size_t i = 0; i < hosts_.size(); ++i) hosts_.Stop(i);
}

void Store::StopWorkers() {
  disk_.StopWorker();
  worker_.Stop();
  writer_.Stop();
}

}  // namespace kvd::server
