// The backups in a directory, and the chains that they form.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kvd/internal/v1/backup.pb.h"

namespace kvd::backup {

using Manifest = internal::v1::BackupManifest;
inline constexpr uint32_t kFormat = 1;

// One backup.
struct Link {
  std::string path;
  uint64_t timestamp = 0;  // by its name
  bool partial = false;
  absl::Status damage;  // of the manifest
  Manifest manifest;

  bool full() const { return damage.ok() && manifest.after() == 0; }
};

// By timestamp. Other files are ignored.
absl::StatusOr<std::vector<Link>> ListLinks(const std::string& directory);
// A full backup and the incremental ones that lead from it to `at`; 0: to the newest backup.
absl::StatusOr<std::vector<Link>> ChainTo(const std::vector<Link>& links, uint64_t at);

// Each is durable when it returns.
absl::StatusOr<Link> BeginLink(const std::string& directory, const Manifest& manifest);
absl::Status SaveManifest(const Link& link);
absl::Status CompleteLink(Link* link);
absl::Status RemoveLink(const Link& link);

// A timestamp as UTC, in RFC 3339.
std::string TimeOf(uint64_t timestamp);

}  // namespace kvd::backup
