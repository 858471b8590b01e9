#include "server/group/data_group.h"

#include "proto/foundation/base/fault_point.h"
#include "server/group/handlers/output_rows_before_v15.h"

namespace kvd::shard {

absl::StatusOr<std::unique_ptr<DataGroup>> DataGroup::Open(storage::Engine* engine, GroupId group,
                                                           const DataGroupOptions& options) {
  auto meta = GroupMeta::Load(*engine, group);
  if (!meta.ok()) return meta.status();
  std::unique_ptr<DataGroup> opened(new DataGroup(engine, group, options, *std::move(meta)));
  absl::Status loaded = opened->handlers_.machine.Load(*engine);
  if (!loaded.ok()) return loaded;
  return opened;
}

DataGroup::DataGroup(storage::Engine* engine, GroupId group, const DataGroupOptions& options,
                     GroupMeta meta)
    : state_(engine, group, options, this, std::move(meta)),
      timestamps_(&state_),
      proposer_(&state_, &timestamps_, &handlers_, [this] { periodic_.Wake(); }),
      handlers_(&state_, &proposer_),
      applier_(&state_, &handlers_),
      reads_(&state_, &timestamps_, &proposer_),
      snapshots_(&state_, &handlers_, &applier_),
      sizes_(&state_),
      layer_maintenance_(&state_),
      periodic_(&state_, &handlers_, &proposer_, &timestamps_, &sizes_, &layer_maintenance_) {}

// Callbacks that run while the parts are destroyed must find the group gone.
DataGroup::~DataGroup() {
  state_.lifetime.End();
  state_.engine->CancelIngestions();
}

void DataGroup::Attach(Loop* loop, raft::Host* host, Verifier* verifier, Rebuilder* rebuilder,
                       const storage::DiskGuard* disk, DiskReader* reader) {
  state_.loop = loop;
  state_.loop_disk = LoopDisk(loop, reader);
  state_.host = host;
  state_.verifier = verifier;
  state_.rebuilder = rebuilder;
  state_.disk = disk;
  state_.attached = true;
  periodic_.Start();
}

void DataGroup::Detach() {
  state_.attached = false;
  state_.engine->CancelIngestions();
  layer_maintenance_.Stop();
  handlers_.shards.imports().Clear();
  periodic_.Stop();
  usage_.Stop();
  proposer_.Detach();
}

MonotonicTime DataGroup::LeaderExpectedBy() const {
  bool runs = state_.attached && state_.host->Has(state_.group);
  return runs ? state_.host->core(state_.group).LeaderExpectedBy() : kLongAgo;
}

absl::Status DataGroup::Recover(const raft::GroupLog& log) {
  absl::Status status = handlers_.shards.imports().Recover(log);
  if (!absl::IsDataLoss(status)) return status;
  state_.halted = true;
  // Whether another replica has the state is known only once the group has started.
  state_.loop->Post(state_.lifetime.Bind([this, status] {
    if (state_.attached) (void)state_.Halt(status);
  }));
  return absl::OkStatus();
}

void DataGroup::BoundResolve(OutputStep* step) const { shard::BoundResolve(state_, step); }

absl::StatusOr<size_t> DataGroup::Apply(absl::Span<const raft::ApplyItem> items) {
  auto applied = applier_.Apply(items);
  if (!applied.ok() || *applied == 0) return applied;
  periodic_.Wake();
  if (!ready() || !proposer_.has_queued() || proposer_.awaits_clock()) return applied;
  KVD_FAULT_POINT(kLeaderReady);
  proposer_.ProposeQueued();
  return applied;
}

void DataGroup::OnRoleChange(bool leads, Term term) {
  state_.leads = leads;
  state_.term = term;
  state_.load.Clear();
  timestamps_.OnRoleChange();
  periodic_.OnRoleChange();
  usage_.OnRoleChange();
  for (CommandHandler* handler : handlers_.All()) handler->OnRoleChange();
  proposer_.OnRoleChange();
  if (on_changes) on_changes();
}

}  // namespace kvd::shard
