// The backups in a target, and the chains that they form. All functions block.
#pragma once

#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "proto/archive/archive.h"
#include "proto/archive/key_remap.h"
#include "proto/archive/manifest.h"
#include "proto/types/key_range.h"

namespace kvd::backup {

// Of the defects that a schedule records and reports.
inline constexpr int kChainDefectsMax = 16;

// After a schedule's retention has changed, an operator has this time to correct a mistake.
inline uint64_t RetentionDelaySeconds(uint64_t keep_s) { return std::min<uint64_t>(keep_s, 600); }

// One backup. It is in the folder of its chain; a local one of a release up to 0.3.0 has its own.
struct Link {
  Archive archive;
  std::string folder;      // of the backup or its chain, relative to the target
  std::string path;        // for messages
  uint64_t chain = 0;      // the timestamp of its full backup; 0: it has its own folder
  uint64_t timestamp = 0;  // by its name
  bool partial = false;
  bool loaded = false;  // the next two are set
  absl::Status damage;  // of the manifest
  Manifest manifest;
  // Not empty: readers may skip the rows outside of these ranges.
  std::vector<KeyRange> wanted = {};
  std::optional<KeyRemap> remap = std::nullopt;  // `wanted` has the new names

  std::string manifest_name() const {
    if (chain == 0) return folder + "MANIFEST";
    return ManifestFolder(chain) + TimestampName(timestamp) + (partial ? kPartialSuffix : "");
  }
  // Requires: `loaded`, unless `chain` is set.
  bool full() const {
    return damage.ok() && (chain != 0 ? chain == timestamp : manifest.after() == 0);
  }
};

// Not loaded.
Link LinkInChain(const Archive& archive, uint64_t chain, uint64_t timestamp, bool partial);

// By timestamp, then by chain. Backups in chain folders are not loaded, because there can be many.
// Other objects are ignored.
absl::StatusOr<std::vector<Link>> ListLinks(const Archive& archive);
// The backups in the folder of one chain, by timestamp; not loaded.
absl::StatusOr<std::vector<Link>> ListChain(const Archive& archive, uint64_t chain,
                                            bool with_partial = false);
// Reads the manifests that are not loaded yet. A missing, corrupt, archived or undecryptable
// manifest sets `damage`; the result is an error only if the target or the keys cannot be read.
absl::Status LoadLinks(std::span<Link> links);
// Frees the users and the segments of a loaded link, which is then good only for a listing.
void KeepSummary(Link* link);
// LoadLinks and KeepSummary, in little memory.
absl::Status LoadSummaries(std::span<Link> links);

// A full backup and the incremental ones that lead from it to `at`; 0: to the newest backup. They
// are loaded and intact, and only the last one has the users.
absl::StatusOr<std::vector<Link>> ChainTo(const std::vector<Link>& links, uint64_t at);
// As ChainTo, for a restore. If two clusters have written to the target, `at` must select one of
// them: FAILED_PRECONDITION names a timestamp of each.
absl::StatusOr<std::vector<Link>> ChainOfOneCluster(const std::vector<Link>& links, uint64_t at);
// The manifest with the users and settings for `at`. `last` ends the result of ChainTo. During a
// full backup the previous chain continues, and saves them much sooner after `at` than the new
// chain.
absl::StatusOr<Manifest> RecordsAt(const std::vector<Link>& links, const Link& last, uint64_t at);
// DATA_LOSS unless the loaded incremental backup continues `previous`, which may be null.
absl::Status CheckFollows(const Link& link, const Link* previous);
// The complete backups by chain, in the order of their first backups. Backups whose full backup is
// missing form a chain too.
std::vector<std::vector<Link>> SplitIntoChains(const std::vector<Link>& links);

// A timestamp as UTC, in RFC 3339.
std::string TimeOf(uint64_t timestamp);

}  // namespace kvd::backup
