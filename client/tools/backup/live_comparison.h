// Compares a chain of backups with the live keys of a cluster, so that a restore writes only the
// keys that differ. Memory is proportional to the leased keys and to the keys that the incremental
// backups change. Used by one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "client/tools/backup/restore.h"
#include "proto/archive/frame_reader.h"

namespace kvd::backup {

// The ids of kvd's leases, by key and by the version of the put that attached the key.
using AttachedLeases = std::map<std::pair<std::string, uint64_t>, uint64_t>;

class LiveComparison {
 public:
  enum class Verdict : uint8_t {
    kSkip,     // the row is not the last one of its key, or equals the live key
    kAbsent,   // the cluster lacks its key
    kDiffers,  // from the live key
  };
  using TakeRow = std::function<absl::Status(Row& row, Verdict verdict)>;
  // A live key that the chain does not contain.
  using TakeSurplus = std::function<absl::Status(const std::string& key)>;

  // All arguments outlive it. `attached` belongs to the chain.
  LiveComparison(const std::vector<Link>& chain, const RestoreOptions& options,
                 const AttachedLeases& attached)
      : chain_(chain), options_(options), attached_(attached) {}

  // Reads the chain and the cluster's leases. Returns false if the frames of the full backup are
  // not disjoint sorted runs: Run must not be called then.
  absl::StatusOr<bool> Prepare();
  // Passes every row of the chain to `take`. Each key is reported at most once, either with another
  // verdict than kSkip or to `surplus`. Call it once.
  absl::Status Run(const TakeRow& take, const TakeSurplus& surplus);
  // After Run: the live keys that equal the chain's.
  uint64_t unchanged() const { return unchanged_; }

 private:
  using Digest = std::pair<uint64_t, uint64_t>;

  // The properties of a key that a restore reproduces.
  struct KeyState {
    Digest value_and_leases;
    uint64_t expiry_ms = 0;
    bool rewritten = false;  // a restore never keeps it
  };
  struct LastChange {
    uint64_t ordinal = 0;  // among the rows of the incremental backups
    KeyState state;
    Verdict verdict = Verdict::kSkip;
  };

  static KeyState StateOf(const Row& row, const AttachedLeases& attached);
  static bool AreEqual(const KeyState& saved, const KeyState& live);
  bool IsSelected(const Row& row) const;
  absl::StatusOr<bool> ReadFrameBounds();
  absl::Status ReadLastChanges();
  absl::Status ReadLiveLeases();
  // The part of the restored range that is compared with the frame that begins with `first_key`.
  KeyRange RangeOfFrame(const std::string& first_key) const;
  absl::Status CompareFrame(Rows& frame, const KeyRange& range, const TakeRow& take,
                            const TakeSurplus& surplus);

  const std::vector<Link>& chain_;
  const RestoreOptions& options_;
  const AttachedLeases& attached_;
  AttachedLeases live_attached_;
  std::map<std::string, std::string> frames_;  // of the full backup: the last key by the first
  absl::flat_hash_map<Digest, LastChange> changes_;  // by the digest of the key
  uint64_t unchanged_ = 0;
};

}  // namespace kvd::backup
