#include "server/daemon/disk/databases.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/descriptor_limit.h"
#include "raft/rocks/compaction_pace.h"
#include "server/daemon/identity/ending.h"
#include "server/group/state/group_meta.h"
#include "server/storage/layers/layered_engine.h"
#include "server/storage/rocks/memtable/tree_memtable.h"
#include "shardctrler/state/types.h"

namespace kvd::server {
namespace {

// In the log store: not a group but whose log it is, by the store's id in place of a replica's.
constexpr GroupId kOwnerRecord{0};

// From so many flushed files on data has to wait for compactions: from 200 on RocksDB would hold up
// the loop.
constexpr uint64_t kLaggingFiles = 150;

// 0: nobody's yet.
StoreId OwnerOf(const std::vector<raft::GroupLog>& logs) {
  for (const raft::GroupLog& log : logs) {
    if (log.group == kOwnerRecord) return StoreId(log.replica.value());
  }
  return StoreId();
}

// The controller's group as it begins: with one replica, on `store`.
raft::GroupLog FirstLog(StoreId store) {
  raft::GroupLog log;
  log.group = shardctrler::kControllerGroup;
  log.replica = ReplicaId(1);
  log.start.configuration.voters = {{log.replica, store}};
  return log;
}

// What makes an empty log in the log store.
raft::LogWrite BeginLog(GroupId group, ReplicaId replica, const raft::SnapshotMeta& start) {
  raft::LogWrite write;
  write.group = group;
  write.replica = replica;
  write.reset = start;
  write.hard_state = raft::HardState();
  return write;
}

}  // namespace

Databases::Databases(const ServerOptions& options, StoreFiles* files)
    : options_(options),
      files_(files),
      disk_(files->path(), &compactions_),
      reader_(options.disk_reads) {
  disk_.backlog = [this] {
    storage::CompactionLoad load;
    for (const raft::DatabaseLoad* database : {&engine_->load(), &log_->load()}) {
      load.next_bytes += database->next_compaction_bytes();
      load.lags = load.lags || database->flushed_files() >= kLaggingFiles;
    }
    return load;
  };
}

absl::Status Databases::PrepareDisk() {
  uint64_t size = disk_.SizeBytes();
  marks_ = storage::ChooseMarks(
      {options_.disk_low_water_mb << 20, options_.disk_reserve_mb << 20,
       storage::FloorBytes(options_.write_buffer_mb << 20, raft::kLogBufferBytes)},
      raft::kLogBufferBytes, size);
  if (size != 0 && size < marks_.low_water_bytes + marks_.reserve_bytes) {
    std::string why = absl::StrCat(
        "--data-dir ", files_->path(), " is on a disk of ", size, " bytes: a low-water mark of ",
        marks_.low_water_bytes, " and a reserve of ", marks_.reserve_bytes,
        " leave no space for data; a smaller --write-buffer-mb reduces both");
    if (files_->identity().state == StoreIdentity::State::kNew)
      return absl::FailedPreconditionError(why);
    spdlog::warn("{}", why);
  }
  if (disk_.ReserveBytes() == 0 || disk_.FreeBytes() >= marks_.low_water_bytes)
    return absl::OkStatus();
  spdlog::warn("only {} bytes of disk space are free: releasing the reserve of {} bytes",
               disk_.FreeBytes(), disk_.ReserveBytes());
  disk_.ReleaseReserve();
  return absl::OkStatus();
}

absl::Status Databases::OpenLog() {
  const StoreIdentity& identity = files_->identity();
  // A store that bootstraps writes PEERS, with itself as the only voter, before it serves anybody.
  bool member = identity.state == StoreIdentity::State::kReady ||
                (identity.state == StoreIdentity::State::kBootstrapping && files_->peers());
  auto log = raft::RocksLogStore::Open(
      files_->directory().raft_path(), Die,
      {compactions_.file_manager(), compactions_.listener(), storage::NewTreeMemtableFactory()});
  std::string why;
  if (!log.ok()) {
    if (!member || !absl::IsDataLoss(log.status())) return log.status();
    why = std::string(log.status().message());
  } else if (StoreId owner = OwnerOf((*log)->loaded()); member && !owner) {
    why = absl::StrCat("the Raft log of store ", identity.store.value(), " is missing");
    log->reset();
  } else if (owner && owner != identity.store) {
    return absl::DataLossError(
        absl::StrCat("--data-dir ", files_->path(), ": raft/ belongs to store ", owner.value(),
                     ", but the file KVD to store ", identity.store.value(),
                     "; restore the matching files, or remove raft/ to rejoin the cluster"));
  } else {
    log_ = *std::move(log);
    if (!log_->opening_report().empty()) spdlog::warn("{}", log_->opening_report());
    return absl::OkStatus();
  }
  absl::Status settled = files_->GiveUpReplicas(why);
  if (settled.ok()) settled = files_->Settle();
  return settled.ok() ? OpenLog() : settled;
}

uint64_t Databases::LargeLogBufferBytes(bool large_state) const {
  uint64_t mb = std::min<uint64_t>(4 * options_.write_buffer_mb, 64);
  if (large_state) mb = std::max(mb, std::min<uint64_t>(2 * options_.large_write_buffer_mb, 128));
  return std::max<uint64_t>(mb << 20, raft::kLogBufferBytes);
}

double Databases::CompactionDebt() const {
  auto files = static_cast<double>(engine_->load().flushed_files());
  return std::clamp((files - raft::kSlowdownFiles) / (kLaggingFiles - raft::kSlowdownFiles), 0.0,
                    1.0);
}

bool Databases::IsFounding() const {
  return !OwnerOf(log_->loaded()) &&
         files_->identity().state == StoreIdentity::State::kBootstrapping;
}

std::vector<GroupId> Databases::GroupsHere() const {
  if (IsFounding()) return {shardctrler::kControllerGroup};
  std::vector<GroupId> groups;
  for (const raft::GroupLog& log : log_->loaded()) {
    if (log.group != kOwnerRecord && !log.removed) groups.push_back(log.group);
  }
  return groups;
}

absl::Status Databases::OpenEngine() {
  storage::RocksEngineOptions engine;
  engine.block_cache_bytes = options_.block_cache_mb << 20;
  engine.write_buffer_bytes = options_.write_buffer_mb << 20;
  // One, and the ten below it that it may overlap, in little more than the reserve.
  engine.file_bytes = std::clamp<uint64_t>(marks_.reserve_bytes / 8, 4 << 20, 64 << 20);
  // With the reserve, and the floor left free, there is room for three such.
  uint64_t room = marks_.low_water_bytes + marks_.reserve_bytes - marks_.floor_bytes * 5 / 4;
  engine.overlap_bytes = std::min(room / 3, 25 * engine.file_bytes);
  engine.large_write_buffer_bytes = options_.large_write_buffer_mb << 20;
  engine.compaction_threads = static_cast<int>(std::clamp(CoresOf(options_) / 4, 1U, 8U));
  engine.open_files = StateDescriptors(RaiseDescriptorLimit());
  engine.compaction_room = &compactions_;
  engine.safe_point = [](const storage::Engine& e, GroupId group) {
    return shard::DurableSafePoint(e, group).value_or(Timestamp());
  };
  engine.layer_pin = [](const storage::Engine& e, GroupId group) {
    return storage::DurableLayerPin(e, group).value_or(Timestamp());
  };
  engine.discarded = shard::DurableDiscarded;
  engine.on_full_disk = Die;
  engine.on_failed_write = [](const std::string& what) { Die(absl::StrCat("storage: ", what)); };
  auto opened = storage::RocksEngine::Open(files_->directory().data_path(), engine);
  if (!opened.ok()) return opened.status();
  engine_ = *std::move(opened);
  return absl::OkStatus();
}

absl::StatusOr<std::vector<raft::GroupLog>> Databases::TakeLogs() {
  bool founding = IsFounding();
  auto logs = log_->Load();
  if (!logs.ok()) return logs.status();
  auto is_owner = [](const raft::GroupLog& log) { return log.group == kOwnerRecord; };
  if (std::erase_if(*logs, is_owner) != 0) return logs;
  const StoreIdentity& identity = files_->identity();
  KVD_CHECK(identity.state != StoreIdentity::State::kReady && logs->empty());  // OpenLog
  std::vector<raft::LogWrite> writes;
  writes.push_back(BeginLog(kOwnerRecord, ReplicaId(identity.store.value()), raft::SnapshotMeta()));
  if (founding) {
    logs->push_back(FirstLog(identity.store));
    writes.push_back(BeginLog(logs->back().group, logs->back().replica, logs->back().start));
  }
  log_->WriteNow(writes);
  return logs;
}

void Databases::Close() {
  if (engine_ != nullptr) (void)engine_->Flush();
  log_.reset();
  engine_.reset();
}

}  // namespace kvd::server
