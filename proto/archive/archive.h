// A target together with its keys, and the names of its objects: docs/internals/backup/format.md.
// All functions block, and are thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "proto/archive/keyring.h"
#include "proto/archive/object_store.h"

namespace kvd::backup {

struct Archive {
  std::shared_ptr<ObjectStore> objects;
  std::shared_ptr<Keyring> keys;
  // Reads that may run at a time, on other threads; 0: none, as the simulator requires.
  size_t reads_ahead = 0;
};

// One read of an object, which must fit in a gRPC message.
inline constexpr uint64_t kReadBytesMax = 8 << 20;
// The memory in which a store merges the incremental backups of one part of a restore.
inline constexpr uint64_t kRestorePassBytes = 32 << 20;
inline constexpr char kMarkerName[] = "MARKER";
inline constexpr char kProbePrefix[] = "PROBE-";

// 20 digits, so that names sort as timestamps do.
std::string TimestampName(uint64_t timestamp);
// The timestamp of a name that consists of a TimestampName and `suffix`; otherwise 0.
uint64_t TimestampIn(std::string_view name, std::string_view suffix);

// Of the manifest of a local backup that is not complete.
inline constexpr char kPartialSuffix[] = ".partial";
inline constexpr char kChainSuffix[] = ".chain/";
inline std::string ChainFolder(uint64_t chain) { return TimestampName(chain) + kChainSuffix; }
inline std::string ManifestFolder(uint64_t chain) { return ChainFolder(chain) + "manifests/"; }
inline std::string DataFolder(uint64_t chain) { return ChainFolder(chain) + "data/"; }
inline std::string HashFolder(uint64_t chain) { return ChainFolder(chain) + "hashes/"; }
inline std::string HoldFolder(uint64_t chain) { return ChainFolder(chain) + "holds/"; }

// A reader of a chain writes a hold at this interval. Its name is the timestamp at which it
// expires.
inline constexpr uint64_t kHoldRenewalMillis = 120'000;
std::string HoldName(uint64_t chain, uint64_t now);
// Whether a reader, of any cluster, holds the chain at the timestamp `now`.
absl::StatusOr<bool> IsHeld(ObjectStore* objects, uint64_t chain, uint64_t now);

// Whether kvd can have written an object or a folder of this name.
bool IsArchiveName(std::string_view name);

absl::StatusOr<std::string> ReadObject(ObjectStore* objects, const std::string& name);
// Deletes the folder and its contents, the highest names first. An interruption therefore leaves
// the beginning of a chain, with its data.
absl::Status RemoveFolder(ObjectStore* objects, const std::string& folder);

}  // namespace kvd::backup
