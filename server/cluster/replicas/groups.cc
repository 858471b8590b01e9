#include "server/cluster/replicas/groups.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/runtime/loop_worker.h"
#include "proto/foundation/runtime/running_loop.h"
#include "server/auth/access_machine.h"
#include "server/cluster/bulk/bulk_machine.h"
#include "server/cluster/quotas/quota_totals.h"
#include "server/cluster/records/background_machine.h"
#include "server/cluster/records/history_machine.h"
#include "server/cluster/records/pins.h"
#include "server/cluster/records/restore_machine.h"
#include "server/cluster/records/schedule_machine.h"
#include "server/cluster/records/standby_machine.h"
#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::node {
namespace {

absl::StatusOr<LocalGroup> OpenOne(storage::Engine* engine, shard::DataGroupOptions options,
                                   GroupId id) {
  LocalGroup local;
  if (id == shardctrler::kControllerGroup) {
    local.machine = std::make_unique<shardctrler::Machine>();
    local.jobs = std::make_unique<jobs::JobsMachine>();
    local.machines = std::make_unique<storage::MachineSet>();
    local.machines->Add(shardctrler::kCommandByte, shardctrler::kRecordBytes, local.machine.get());
    local.machines->Add(jobs::kCommandFormat, std::string(1, jobs::kRecordPrefix),
                        local.jobs.get());
    local.access = std::make_shared<acl::AccessMachine>();
    local.machines->Add(acl::AccessMachine::kByte, {&acl::AccessMachine::kByte, 1},
                        local.access.get());
    local.standby = std::make_shared<StandbyMachine>();
    local.machines->Add(StandbyMachine::kByte, {&StandbyMachine::kByte, 1}, local.standby.get());
    local.inherited = std::make_shared<InheritedMachine>();
    local.machines->Add(InheritedMachine::kByte, {&InheritedMachine::kByte, 1},
                        local.inherited.get());
    local.pins = std::make_shared<PinMachine>(local.jobs.get(), local.standby.get());
    local.machines->Add(PinMachine::kByte, {&PinMachine::kByte, 1}, local.pins.get());
    local.background = std::make_shared<BackgroundMachine>(local.jobs.get());
    local.machines->Add(BackgroundMachine::kByte, {&BackgroundMachine::kByte, 1},
                        local.background.get());
    local.bulk = std::make_shared<BulkMachine>(&local.machine->state(), local.jobs.get());
    local.machines->Add(BulkMachine::kByte, {&BulkMachine::kByte, 1}, local.bulk.get());
    local.machines->AllowNesting(BulkMachine::kByte, jobs::kCommandFormat);
    local.history = std::make_shared<HistoryMachine>(&local.machine->state());
    local.machines->Add(HistoryMachine::kByte, {&HistoryMachine::kByte, 1}, local.history.get());
    local.schedules = std::make_shared<ScheduleMachine>();
    local.machines->Add(ScheduleMachine::kByte, {&ScheduleMachine::kByte, 1},
                        local.schedules.get());
    local.quota_totals = std::make_shared<QuotaTotalsMachine>();
    local.machines->Add(QuotaTotalsMachine::kByte, {&QuotaTotalsMachine::kByte, 1},
                        local.quota_totals.get());
    local.restores = std::make_shared<RestoreMachine>();
    local.machines->Add(RestoreMachine::kByte, {&RestoreMachine::kByte, 1}, local.restores.get());
    options.machine = local.machines.get();
  }
  auto opened = shard::DataGroup::Open(engine, id, options);
  if (!opened.ok()) return opened.status();
  local.group = *std::move(opened);
  return local;
}

// Waits for a stalled engine, so a loop calls it only before the store serves.
void EraseState(storage::Engine* engine, GroupId id) {
  MayWaitForDisk may_wait;
  auto [begin, end] = storage::GroupBounds(id);
  auto batch = engine->NewBatch();
  batch->DeleteRange(begin, end);
  // The engine's own failures are seen to where it is opened.
  (void)engine->Write(*batch);
}

}  // namespace

Groups::~Groups() = default;

absl::Status Groups::Open(const std::vector<GroupId>& ids) {
  groups_.clear();
  for (GroupId id : ids) {
    if (aside_.contains(id)) continue;
    auto local = OpenOne(engine_, options_, id);
    if (!local.ok()) return local.status();
    groups_[id] = *std::move(local);
  }
  return absl::OkStatus();
}

absl::Status Groups::Start(const GroupEnvironment& environment, std::vector<raft::GroupLog> logs) {
  environment_ = environment;
  for (raft::GroupLog& log : logs) {
    GroupId id = log.group;
    if (aside_.contains(id) && !log.removed) continue;
    if (log.removed) {
      // The process may have ended before its state was erased.
      removed_[id] = log.replica;
      EraseState(engine_, id);
      continue;
    }
    auto opened = groups_.extract(id);
    KVD_CHECK(!opened.empty());
    absl::Status started = StartOne(std::move(log), std::move(opened.mapped()));
    if (!started.ok()) return started;
  }
  return absl::OkStatus();
}

absl::Status Groups::StartOne(raft::GroupLog log, LocalGroup local) {
  GroupId id = log.group;
  const GroupEnvironment& e = environment_;
  if (set_up_) set_up_(local.group.get());
  local.group->Attach(e.host->LoopOf(id), e.host->HostOf(id), e.verifier, e.rebuilder, e.disk,
                      e.reader);
  local.change = std::make_unique<ReplicaChange>(e.loop, e.host, local.group.get());
  absl::Status started = e.host->HostOf(id)->StartGroup(std::move(log), local.group.get());
  if (!started.ok()) return started;
  groups_[id] = std::move(local);
  ShareRowCache();
  if (on_created) on_created(id);
  return absl::OkStatus();
}

void Groups::Detach() {
  for (auto& [id, local] : groups_) {
    local.group->Detach();
    local.change.reset();
  }
}

LocalGroup* Groups::Find(GroupId id) {
  auto it = groups_.find(id);
  return it == groups_.end() ? nullptr : &it->second;
}

ReplicaId Groups::ReplicaOf(GroupId id) const {
  auto it = groups_.find(id);
  return it == groups_.end() ? ReplicaId() : environment_.host->core(id).id();
}

void Groups::Create(GroupId id, ReplicaId replica, const raft::Configuration& voters, Done done) {
  KVD_CHECK_LOOP(environment_.loop);
  if (ReplicaOf(id) == replica) return done(absl::OkStatus());
  // The group sends its state anew: what was set aside of it is not needed.
  if (aside_.contains(id)) {
    return RemoveFromAside(
        id, [this, id, replica, voters, done = std::move(done)](const absl::Status& status) {
          if (!status.ok()) return done(status);
          Create(id, replica, voters, done);
        });
  }
  auto removed = removed_.find(id);
  if (removed != removed_.end() && replica <= removed->second) {
    return done(absl::FailedPreconditionError(absl::StrCat(
        "replica ", replica.value(), " of group ", id.value(), " was removed from this store")));
  }
  if (groups_.contains(id) || creating_.contains(id)) {
    return done(absl::FailedPreconditionError(
        absl::StrCat("another replica of group ", id.value(), " is on this store")));
  }
  creating_[id] = replica;
  raft::GroupLog log;
  log.group = id;
  log.replica = replica;
  log.start.configuration = voters;
  environment_.host->CreateGroup(id, replica, voters,
                                 lifetime_.Bind([this, log, done = std::move(done)]() mutable {
                                   KVD_FAULT_POINT(kReplicaCreated);
                                   Begin(std::move(log), std::move(done));
                                 }));
}

void Groups::Begin(raft::GroupLog log, Done done) {
  auto opened = std::make_shared<absl::StatusOr<LocalGroup>>(absl::AbortedError("not opened"));
  auto open = [opened, engine = engine_, options = options_, id = log.group,
               replica = log.replica] {
    *opened = OpenOne(engine, options, id);
    if (!opened->ok()) return false;
    // What another replica left goes for good, which takes as long as a flush.
    absl::Status wiped = (*opened)->group->Wipe(replica);
    if (!wiped.ok()) *opened = wiped;
    return false;
  };
  LoopWorker(environment_.loop, options_.snapshot_installer)
      .Run(std::move(open), lifetime_.Bind([this, opened, log = std::move(log),
                                            done = std::move(done)]() mutable {
        // Unless it was removed meanwhile, and perhaps another one is on its way.
        auto creating = creating_.find(log.group);
        if (creating == creating_.end() || creating->second != log.replica)
          return done(absl::AbortedError("the replica was removed while it was being created"));
        creating_.erase(creating);
        absl::Status started =
            opened->ok() ? StartOne(std::move(log), *std::move(*opened)) : opened->status();
        // Nobody else may ever read there: with no word of it, no replica could come here again.
        if (absl::IsDataLoss(started)) environment_.rebuilder->Report(started);
        done(started);
      }));
}

void Groups::Erase(GroupId id, Task then) {
  KVD_CHECK_LOOP(environment_.loop);
  auto erase = [engine = engine_, id] {
    EraseState(engine, id);
    return false;
  };
  // The state of a later replica is created by the same worker, and so after the erasure.
  LoopWorker(environment_.loop, options_.snapshot_installer)
      .Run(std::move(erase), lifetime_.Bind(std::move(then)));
}

void Groups::Retire(GroupId id) {
  KVD_CHECK_LOOP(environment_.loop);
  if (Find(id) == nullptr) return;
  if (on_removing) on_removing(id);
  LocalGroup* local = Find(id);
  local->group->Detach();
  local->change.reset();
}

void Groups::SaveAside(Done done) {
  auto kept = std::make_shared<absl::Status>();
  SetAsideReplicas aside = aside_;
  for (GroupId id : leaving_aside_) aside.erase(id);
  auto keep = [kept, keep = keep_aside, aside = std::move(aside)] {
    MayWaitForDisk even_without_a_worker;
    if (keep) *kept = keep(aside);
    return false;
  };
  LoopWorker(environment_.loop, options_.snapshot_installer)
      .Run(std::move(keep), lifetime_.Bind([kept, done = std::move(done)] { done(*kept); }));
}

// On disk first: a replica that comes in its place would not be started next time.
void Groups::RemoveFromAside(GroupId id, Done done) {
  if (!leaving_aside_.insert(id).second)
    return done(absl::UnavailableError("the previous replica is being removed"));
  SaveAside([this, id, done = std::move(done)](const absl::Status& kept) {
    leaving_aside_.erase(id);
    if (!kept.ok()) return done(kept);
    Remove(id, aside_.extract(id).mapped().replica, done);
  });
}

void Groups::Disown(GroupId id, ReplicaId replica, Done done) {
  if (ReplicaOf(id) != replica || !keep_aside) return Remove(id, replica, std::move(done));
  const raft::Core& core = environment_.host->core(id);
  bool left = core.removed() || !core.configuration().Contains(replica);
  const shard::GroupMeta& meta = Find(id)->group->meta();
  bool empty = (id != shardctrler::kControllerGroup && meta.shards.shards().empty()) ||
               meta.etcd.spec.deleted;
  if (left || empty) return Remove(id, replica, std::move(done));
  aside_[id] = {replica, environment_.loop->WallMillis() + kAsideMillis};
  Retire(id);
  environment_.host->StopGroup(id);
  // What waits for it to lead is told.
  Find(id)->group->OnRoleChange(false, Term());
  groups_.erase(id);
  ShareRowCache();
  // After a crash before this write, the replica starts and is disowned again.
  SaveAside(std::move(done));
}

// The tombstone first: a crash in between erases the rest at the next start.
void Groups::Remove(GroupId id, ReplicaId replica, Done done) {
  KVD_CHECK_LOOP(environment_.loop);
  // Goes when its time has come.
  if (aside_.contains(id)) return done(absl::OkStatus());
  ReplicaId here = ReplicaOf(id);
  // An older one is gone, or will never be: what is here now stays.
  if (replica < here || removed_[id] >= replica) return done(absl::OkStatus());
  if (here && here != replica) {
    return done(absl::FailedPreconditionError(absl::StrCat("replica ", here.value(), " of group ",
                                                           id.value(), " is still on this store")));
  }
  removed_[id] = replica;
  creating_.erase(id);
  bool had_keyspace = here && Find(id)->group->meta().etcd.spec.deleted;
  Retire(id);
  environment_.host->RemoveGroup(id, replica,
                                 lifetime_.Bind([this, id, had_keyspace, done = std::move(done)] {
                                   KVD_FAULT_POINT(kBeforeErase);
                                   Erase(id, [this, id, had_keyspace, done] {
                                     if (had_keyspace && on_keyspace_erased) on_keyspace_erased(id);
                                     done(absl::OkStatus());
                                   });
                                 }));
  if (LocalGroup* local = Find(id)) {
    // What waits for it to lead is told.
    local->group->OnRoleChange(false, Term());
    groups_.erase(id);
    ShareRowCache();
  }
}

void Groups::ShareRowCache() {
  constexpr size_t kControllerPart = 32;
  size_t all = options_.row_cache_bytes;
  // Client libraries read at the leader, so a follower needs a much smaller share.
  constexpr size_t kLeaderWeight = 8;
  auto weight = [](const LocalGroup& local) { return local.group->leads() ? kLeaderWeight : 1; };
  size_t rest = all;
  size_t weights = 0;
  for (const auto& [id, local] : groups_) {
    if (id == shardctrler::kControllerGroup) {
      rest -= all / kControllerPart;
    } else {
      weights += weight(local);
    }
  }
  for (auto& [id, local] : groups_) {
    bool controller = id == shardctrler::kControllerGroup;
    local.group->ResizeRowCache(controller ? all / kControllerPart
                                           : rest * weight(local) / std::max<size_t>(weights, 1));
  }
}

void Groups::RemoveWhoLeft() {
  std::vector<GroupId> left;
  for (const auto& [id, local] : groups_) {
    if (environment_.host->core(id).removed()) left.push_back(id);
  }
  for (GroupId id : left) Remove(id, ReplicaOf(id), [](const absl::Status&) {});
  uint64_t now = environment_.loop->WallMillis();
  for (const auto& [id, old] : SetAsideReplicas(aside_)) {
    if (old.until_ms <= now) RemoveFromAside(id, [](const absl::Status&) {});
  }
}

}  // namespace kvd::node
