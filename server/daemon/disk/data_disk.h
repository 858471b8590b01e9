// The disk that a data directory lies on, and the reserve kept there: the file RESERVE, allocated
// but never written. Thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "server/storage/engine/disk_guard.h"
#include "server/storage/rocks/compaction_room.h"

namespace kvd::server {

class DataDisk : public storage::Disk {
 public:
  // `compactions` are bounded, and outlive it.
  DataDisk(const std::string& directory, storage::CompactionRoom* compactions)
      : directory_(directory), reserve_path_(directory + "/RESERVE"), compactions_(compactions) {}

  uint64_t FreeBytes() const override;
  uint64_t ReserveBytes() const override;
  void ReleaseReserve() override;
  bool CreateReserve(uint64_t bytes) override;
  storage::CompactionLoad Compactions() const override;
  void LimitCompactions(uint64_t bytes) override { compactions_->Limit(bytes); }
  uint64_t SizeBytes() const override;

  // What compactions are overdue with. Set before it is asked.
  std::function<storage::CompactionLoad()> backlog;

 private:
  const std::string directory_;
  const std::string reserve_path_;
  storage::CompactionRoom* const compactions_;
};

}  // namespace kvd::server
