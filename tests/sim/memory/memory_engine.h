// An engine in memory with the durability of the real one: what is written survives a crash only
// once flushed or ingested. For simulation and tests.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "server/storage/engine/engine.h"
#include "server/storage/mvcc/gc_filter.h"

namespace kvd::storage {

class MemoryEngine : public Engine {
 public:
  using Map = std::map<std::string, std::string, std::less<>>;

  std::unique_ptr<Iterator> NewIterator(const IterateOptions& options) const override;
  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override;
  std::unique_ptr<WriteBatch> NewBatch() override;
  bool WouldStall() override { return stalled_; }
  absl::Status Write(WriteBatch& batch) override;
  std::unique_ptr<View> Snapshot() override;
  absl::StatusOr<std::optional<std::string>> GetPersisted(std::string_view key) const override;
  absl::Status Flush() override;
  absl::StatusOr<std::unique_ptr<Staging>> NewStaging(std::string_view begin,
                                                      std::string_view end) override;
  absl::Status Ingest(std::unique_ptr<Staging> staging) override;
  absl::Status MakeWay(Staging* staging) override;
  absl::StatusOr<std::unique_ptr<Staging>> NewAddition() override;
  absl::Status IngestAddition(std::unique_ptr<Staging> addition, IngestionGuard guard) override;
  uint64_t DiskBytes() const override;
  uint64_t ApproximateBytes(std::string_view begin, std::string_view end) const override;
  uint64_t RawBytes(std::string_view begin, std::string_view end) const override {
    return ApproximateBytes(begin, end);
  }

  // Loses what was not durable.
  void Crash();
  // A compaction, as the real engine does in the background, of the pairs for which `takes_part` is
  // true: of some levels, or of all.
  void Collect(
      GcFilter filter, const std::function<bool()>& takes_part = [] { return true; });

  // How the disk damages a stored pair.
  enum class Rot {
    kUnreadable,  // an error of the device, or a block that does not match its checksum
    kFlippedBit,  // in the value: only the version's own checksum tells
    // The pair is a sorted file of its own, and unreadable. Without CheckedIterator, an iteration
    // would end there with status OK.
    kUnreadableFile,
  };
  // Damages a durable pair. False if the pair is not durable, or damaged already.
  bool Damage(std::string_view key, Rot rot);
  // By key.
  using Damaged = std::map<std::string, Rot, std::less<>>;
  // The damaged pairs that are still stored.
  const Damaged& damaged() const { return damaged_; }

  // Collect does nothing from now on.
  void HoldCompactions() { held_ = true; }

  // From now on about this part of the pairs is in no cache: a loop needs attempts to read them.
  void SetCold(double part);

  // Flushes don't keep up, or do again.
  void SetStalled(bool stalled) { stalled_ = stalled; }

  const Map& contents() const { return map_; }

 private:
  friend class MemoryView;
  friend class MemoryCursor;
  class ColdPairs;

  void Set(const std::string& key, std::optional<std::string> value);
  void DeleteRange(std::string_view begin, std::string_view end);

  Map map_;
  // Overwriting a pair heals it, for good.
  Damaged damaged_;
  // A compaction met damage: nothing is written any more.
  bool failed_ = false;
  bool held_ = false;
  bool stalled_ = false;
  std::shared_ptr<const ColdPairs> cold_;  // null: none are
  // What the durable state holds instead of map_, where they differ.
  std::map<std::string, std::optional<std::string>, std::less<>> undo_;
};

}  // namespace kvd::storage
