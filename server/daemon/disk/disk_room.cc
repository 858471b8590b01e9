#include "server/daemon/disk/disk_room.h"

#include <algorithm>

#include "proto/foundation/base/files.h"
#include "proto/types/cluster_identity.h"
#include "raft/rocks/compaction_pace.h"
#include "server/daemon/disk/erased_group.h"

namespace kvd::server {

DiskRoom::DiskRoom(Loop* loop, Databases* databases, const DataDirectory* directory)
    : loop_(loop), databases_(databases), directory_(directory) {}

void DiskRoom::MeasureDirectories() {
  // With many files, the measurements take at most a hundredth of the time.
  constexpr int kPauseFactor = 100;
  auto began = std::chrono::steady_clock::now();
  data_bytes_ = DirectoryBytes(directory_->data_path());
  log_bytes_ = DirectoryBytes(directory_->raft_path());
  next_measurement_ =
      began + std::min<Duration>(kPauseFactor * (std::chrono::steady_clock::now() - began),
                                 std::chrono::seconds(10));
}

void DiskRoom::Start(raft::HostSet* host, const std::vector<Loop*>& readers) {
  MeasureDirectories();
  large_values_ = std::make_unique<LargeValues>(loop_, readers, &worker_, databases_);
  reclaimer_ = std::make_unique<Reclaimer>(loop_, &worker_, databases_->log(), databases_->engine(),
                                           databases_->disk(), databases_->marks().floor_bytes);
  watch_ = std::make_unique<shard::DiskWatch>(
      loop_, &meter_, host, databases_->disk(), databases_->marks(),
      [this](bool low) { low ? reclaimer_->Want() : reclaimer_->Rest(); });
}

void DiskRoom::Watch(uint32_t cluster_version, bool replicated) {
  if (std::chrono::steady_clock::now() >= next_measurement_.load()) {
    next_measurement_ = std::chrono::steady_clock::time_point::max();
    meter_.Run(MakeJob([this] { MeasureDirectories(); }));
  }
  cache_release_.Watch();
  int64_t spare_bytes = guard().state() == DiskState::kOk ? BytesToSpare() : 0;
  state_shape_.Watch(spare_bytes);
  log_buffer_.Watch(replicated, state_shape_.large(), spare_bytes);
  large_values_->Watch({cluster_version, spare_bytes});
}

void DiskRoom::Stop() {
  large_values_.reset();
  watch_.reset();
  reclaimer_.reset();
}

void DiskRoom::StopWorker() {
  raft::Hurry hurry;
  CancelCompactions(databases_->log(), databases_->engine());
  worker_.Stop();
  meter_.Stop();
}

int64_t DiskRoom::BytesToSpare() const {
  auto free = static_cast<int64_t>(std::min<uint64_t>(guard().free_bytes(), INT64_MAX));
  return free - static_cast<int64_t>(guard().needed_bytes());
}

raft::DiskPressure DiskRoom::Pressure(uint32_t cluster_version) const {
  // Compactions that wait for space must not slow down the deletes that free it.
  if (guard().state() != DiskState::kOk) return {.spare_bytes = 0};
  // After a downgrade, the older program reads the retained log into memory. A quarter of the spare
  // space is retained at most.
  int64_t most = cluster_version < kGroupSizeClusterVersion ? int64_t{3} << 30 : INT64_MAX;
  return {static_cast<uint64_t>(std::clamp<int64_t>(BytesToSpare(), 0, most)),
          databases_->CompactionDebt()};
}

node::DiskSpace DiskRoom::Space() const {
  if (watch_ == nullptr) return {};
  return {guard().free_bytes(), guard().size_bytes(), guard().state() != DiskState::kOk};
}

void DiskRoom::Fill(v1::StatusResponse* out) const {
  out->set_disk_free_bytes(guard().free_bytes());
  out->set_disk_needed_bytes(guard().needed_bytes());
  out->set_disk_state(guard().state() == DiskState::kOk    ? v1::StatusResponse::DISK_OK
                      : guard().state() == DiskState::kLow ? v1::StatusResponse::DISK_LOW
                                                           : v1::StatusResponse::DISK_CRITICAL);
}

void DiskRoom::Collect(service::Metrics* metrics) const {
  auto set = metrics->GaugeSetter();
  set("kvd_disk_free_bytes", "Bytes free on the data directory's disk", guard().free_bytes());
  set("kvd_disk_state",
      "Disk space: 0 sufficient, 1 low (writes that add data are rejected), 2 critical (all writes "
      "are rejected)",
      static_cast<int>(guard().state()));
  set("kvd_disk_promised_bytes",
      "Upper bound of the bytes that commands in progress and compactions have yet to write",
      guard().promised_bytes());
  set("kvd_disk_reserve_bytes", "Bytes held by the file RESERVE", guard().reserve_bytes());
}

void DiskRoom::CompactErased(GroupId group) {
  // With little free space the reclaimer decides which compactions fit.
  if (large_values_ != nullptr && guard().state() == DiskState::kOk)
    worker_.Run(MakeJob([databases = databases_, group] { CompactErasedGroup(databases, group); }));
}

}  // namespace kvd::server
