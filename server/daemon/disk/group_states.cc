#include "server/daemon/disk/group_states.h"

#include <spdlog/spdlog.h>

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/budget.h"
#include "proto/foundation/base/check.h"
#include "proto/items/request_id.h"
#include "server/daemon/identity/ending.h"
#include "server/datadir/number_file.h"
#include "server/datadir/state_files.h"

namespace kvd::server {
namespace {

// The file of replicas that were set aside.
constexpr char kAside[] = "ASIDE";

node::SetAsideReplicas LoadAside(const std::string& directory) {
  node::SetAsideReplicas aside;
  for (const auto& row : ReadNumbers(directory, kAside, 3))
    aside[GroupId(row[0])] = {ReplicaId(row[1]), row[2]};
  return aside;
}

absl::Status KeepAside(const std::string& directory, const node::SetAsideReplicas& aside) {
  NumberRows rows;
  for (const auto& [group, old] : aside)
    rows.push_back({group.value(), old.replica.value(), old.until_ms});
  return WriteNumbers(directory, kAside, rows);
}

absl::Status KeepOldState(const std::string& directory) {
  spdlog::error(
      "the state received from other replicas has values with checksum mismatches; the discarded "
      "local state may have the correct values: data.damaged is kept for you to inspect and "
      "remove");
  return StateFiles(directory).KeepOld();
}

void LogApplied(const raft::Entry& entry, const shard::CommandResult& result) {
  if (!spdlog::should_log(spdlog::level::debug) || entry.type != raft::EntryType::kCommand) return;
  auto command = shard::DecodeCommandAt(entry.data, result.position);
  if (!command.ok() || !command->writer) return;
  spdlog::debug("applied request={} term={} index={} timestamp={} duplicate={} code={}",
                RequestId(command->writer.client, command->writer.sequence), entry.term.value(),
                entry.index.value(), result.applied_at.value(), result.duplicate,
                absl::StatusCodeToString(result.status.code()));
}

shard::DataGroupOptions GroupOptionsOf(const ServerOptions& options, Worker* snapshot_stager,
                                       Worker* snapshot_installer, Worker* layer_worker,
                                       Worker* copy_reader) {
  shard::DataGroupOptions group;
  group.retention = std::chrono::seconds(options.retention_s);
  // These counts are the leader's, and travel in its log entries.
  group.expired_keys_max = Budget(group.expired_keys_max, 4);
  group.resolved_rows_max = Budget(group.resolved_rows_max, 16);
  group.resolved_keys_max = Budget(group.resolved_keys_max, 64);
  group.row_cache_bytes = options.row_cache_mb << Budget(20, 10);
  // A few large values must not push out everything else.
  group.row_cache_row_bytes_max = group.row_cache_bytes / 64;
  group.changes_bytes_max = MemoryShare(options, group.changes_bytes_max, 64);
  group.read_mode =
      options.read_mode == "lease" ? raft::ReadMode::kLease : raft::ReadMode::kReadIndex;
  group.snapshot_stager = snapshot_stager;
  group.snapshot_installer = snapshot_installer;
  group.copy_reader = copy_reader;
  group.layer_worker = layer_worker;
  group.import_file_bytes = std::min(group.import_file_bytes, options.large_write_buffer_mb << 20);
  storage::LayerLimits& layers = group.layer_limits;
  layers.step_versions = Budget(layers.step_versions, 16);
  layers.expanded_bytes = Budget(layers.expanded_bytes, 1 << 10);
  return group;
}

// Whether a group has its only voter here, so that nobody else could have its state.
bool IsOnlyVoter(const std::vector<raft::GroupLog>& logs) {
  for (const raft::GroupLog& log : logs) {
    if (log.removed) continue;
    raft::Configuration configuration = log.start.configuration;
    for (const raft::EntryPtr& entry : log.entries) {
      if (entry->type != raft::EntryType::kConfiguration) continue;
      KVD_CHECK(raft::Configuration::Decode(entry->data, &configuration));
    }
    if (configuration.voters.size() == 1 && configuration.IsVoter(log.replica)) return true;
  }
  return false;
}

}  // namespace

absl::Status GroupStates::Open(uint64_t now_s) {
  const std::string& directory = options_.data_dir;
  StateFiles files(directory);
  std::optional<std::string> why = files.Condemned();
  // Noted while a leader was there; of a state that does not open nothing is known of the others'.
  bool others_have_it = why.has_value();
  bool alone = IsOnlyVoter(databases_->log()->loaded());
  if (why && alone) {
    spdlog::error(
        "the state is corrupt ({}), but no other replica has it any more: using it as it is", *why);
    absl::Status absolved = files.Absolve();
    if (!absolved.ok()) return absolved;
    why.reset();
  }
  if (!why) {
    absl::Status opened = Read();
    if (!absl::IsDataLoss(opened)) return opened;
    if (alone) {
      return absl::DataLossError(absl::StrCat("the state in ", directory,
                                              "/data is corrupt and no other replica has it; "
                                              "restore the data directory from a backup: ",
                                              std::string(opened.message())));
    }
    why = std::string(opened.message());
    groups_.reset();
    databases_->CloseEngine();
    others_have_it = false;
  }
  spdlog::error("the state is corrupt: {}; discarding it and rebuilding it from the other replicas",
                *why);
  absl::Status set_aside = files.SetAside(now_s, others_have_it);
  if (!set_aside.ok()) return set_aside;
  given_up_ = true;
  return Read();
}

void GroupStates::Close() {
  snapshot_stager_.Stop();
  snapshot_installer_.Stop();
  layer_worker_.Stop();
  copy_reader_.Stop();
  groups_.reset();
}

absl::Status GroupStates::Read() {
  absl::Status opened = databases_->OpenEngine();
  if (!opened.ok()) return opened;
  const std::string& directory = options_.data_dir;
  groups_ = std::make_unique<node::Groups>(
      databases_->engine(),
      GroupOptionsOf(options_, &snapshot_stager_, &snapshot_installer_, &layer_worker_,
                     &copy_reader_),
      [directory](shard::DataGroup* group) {
        group->on_fatal = [](const absl::Status& status) { Die(std::string(status.message())); };
        group->on_applied = LogApplied;
        group->on_damaged_snapshot = [directory] { return KeepOldState(directory); };
      });
  groups_->SetAside(LoadAside(directory));
  groups_->keep_aside = [directory](const node::SetAsideReplicas& aside) {
    return KeepAside(directory, aside);
  };
  return groups_->Open(databases_->GroupsHere());
}

}  // namespace kvd::server
