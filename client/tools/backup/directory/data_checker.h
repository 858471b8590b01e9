// Checks the data files of a local chain against the sizes and checksums in their manifests,
// without decompressing them. A file that has passed is read again only after it was modified. Used
// by one thread.
#pragma once

#include <atomic>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "proto/archive/catalog.h"

namespace kvd::backup {

class DataChecker {
 public:
  // DATA_LOSS if a file of these backups is missing, truncated or corrupt.
  absl::Status Check(const std::vector<Link>& links);
  // Rises while a check makes progress. Thread-safe.
  uint64_t progress() const { return progress_; }

 private:
  using Times = std::map<std::string, std::filesystem::file_time_type>;  // of modification, by path

  absl::Status CheckSegment(const Link& link, const internal::v1::BackupSegment& segment,
                            const Times& earlier);

  std::atomic<uint64_t> progress_ = 0;
  Times passed_;
};

}  // namespace kvd::backup
