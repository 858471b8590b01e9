// Replaces a replica's layers by stored versions, in the background and one step at a time. Local
// to the replica. Lives on the group's loop.
#pragma once

#include <memory>
#include <optional>
#include <set>

#include "server/group/replica/replica_state.h"
#include "server/storage/layers/layer_steps.h"

namespace kvd::shard {

class LayerMaintenance {
 public:
  explicit LayerMaintenance(ReplicaState* replica) : replica_(*replica) {}

  // Takes the next step, if there is one, and continues by itself while there are more.
  void Run();
  void Stop() { timer_.reset(); }

 private:
  // These run within an attempt, and change nothing if it has missed.
  absl::Status Step(const storage::SharedLayers& layers);
  absl::Status Purge(const storage::Layer& tombstone);
  absl::Status Expand(const storage::Layer& tombstone);
  absl::Status TakeRows(const storage::LayerSet::Rows& rows);
  const storage::Layer* TombstoneToExpand(const storage::LayerSet& layers);
  // Shrinks a layer, writes the batch, and schedules the next step.
  absl::Status Complete(const storage::LayerId& id, const KeyRange& range,
                        storage::WriteBatch& batch);

  void IngestFile(const storage::SharedLayers& layers);
  void FinishFile();
  void CompactDeleted();
  bool CanWrite() const;
  const storage::LayerLimits& limits() const { return replica_.options.layer_limits; }

  struct Ingested {
    storage::LayerId id;
    KeyRange range;
    uint64_t generation = 0;
  };

  ReplicaState& replica_;
  std::unique_ptr<Timer> timer_;
  LookUp look_up_{256 << 10};
  std::set<storage::LayerId> large_;  // layers that were found too large for the loop
  // A file is being written. No step may run meanwhile: a purge could delete its rows.
  bool ingesting_ = false;
  std::optional<Ingested> ingested_;  // its layer has not been shrunk yet
  MonotonicTime next_file_ = kLongAgo;
};

}  // namespace kvd::shard
