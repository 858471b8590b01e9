#include "server/storage/layers/layer_steps.h"

#include <string>
#include <tuple>
#include <vector>

#include "proto/foundation/base/check.h"
#include "proto/types/error.h"
#include "server/storage/layers/rows_iterator.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/mvcc/version.h"

namespace kvd::storage {
namespace {

// A seek costs about as much as this many steps.
constexpr int kStepsPerSeek = 8;

// An iterator over the stored versions of a range that counts its work.
class StepScan {
 public:
  StepScan(const LayeredEngine& engine, const KeyRange& range, const LayerLimits& limits,
           Timestamp above = Timestamp())
      : range_(range), limits_(limits) {
    IterateOptions options{.fill_cache = false, .above = above};
    std::tie(options.lower, options.upper) = VersionBounds(engine.group(), range);
    it_ = engine.base().SeekFirst(options);
  }

  const Iterator* operator->() const { return it_.get(); }
  bool HasBudget() const {
    return it_->Valid() && versions_ < limits_.step_versions && bytes_ < limits_.step_bytes;
  }
  bool IsIn(std::string_view prefix) const {
    return it_->Valid() && IsVersionOf(prefix, it_->key());
  }
  void Next() {
    ++versions_;
    bytes_ += it_->key().size() + it_->value().size();
    it_->Next();
  }
  // Moves to the first pair at or after `key`.
  void SkipTo(const std::string& key) {
    for (int i = 0; i < kStepsPerSeek && it_->Valid() && it_->key() < key; ++i) Next();
    if (it_->Valid() && it_->key() < key) it_->Seek(key);
  }
  // The part of the range before the current key.
  absl::StatusOr<KeyRange> Passed() const {
    if (!it_->status().ok()) return it_->status();
    if (!it_->Valid()) return range_;
    std::optional<std::string> key = UserKeyOf(it_->key());
    if (!key) return CorruptionError("a stored version is malformed", it_->key());
    return KeyRange{range_.start, *std::move(key)};
  }

 private:
  const KeyRange range_;
  const LayerLimits& limits_;
  std::unique_ptr<Iterator> it_;
  uint64_t versions_ = 0;
  uint64_t bytes_ = 0;
};

std::string VersionAt(std::string prefix, Timestamp timestamp) {
  AppendTimestamp(&prefix, timestamp);
  return prefix;
}

// The part of `range` before its first key with a version at or above `at`, or a part of that.
// Files without such versions are not read.
absl::StatusOr<KeyRange> WhollyHidden(const LayeredEngine& engine, const KeyRange& range,
                                      Timestamp at, const LayerLimits& limits) {
  StepScan scan(engine, range, limits, at - 1);
  // The first version of a key is its newest.
  while (scan.HasBudget() && TimestampOf(scan->key()) < at)
    scan.SkipTo(PrefixEnd(std::string(PrefixOf(scan->key()))));
  return scan.Passed();
}

}  // namespace

absl::StatusOr<std::optional<KeyRange>> WriteRows(const LayeredEngine& engine,
                                                  const LayerSet::Rows& rows,
                                                  const LayerLimits& limits, WriteBatch& batch) {
  RowsIterator it(engine.base(), engine.group(), &rows, {.fill_cache = false});
  uint64_t versions = 0;
  uint64_t bytes = 0;
  for (it.Seek(""); it.Valid(); it.Next()) {
    bytes += it.key().size() + it.value().size();
    if (++versions > limits.step_versions || bytes > limits.step_bytes) return std::nullopt;
    batch.Put(it.key(), it.value());
  }
  if (!it.status().ok()) return it.status();
  return KeyRange();
}

absl::StatusOr<KeyRange> ExpandTombstone(const LayeredEngine& engine, const Layer& tombstone,
                                         const LayerLimits& limits, WriteBatch& batch) {
  KVD_CHECK(tombstone.id.kind == LayerKind::kTombstone);
  // The scan below sees only stored keys: the rows of an older layer would reappear.
  const SharedLayers layers = engine.layers();
  KVD_CHECK(layers == nullptr || !layers->HasOlderRows(tombstone));
  const KeyRange& range = tombstone.ranges.front();
  IterateOptions options{.fill_cache = false};
  std::tie(options.lower, options.upper) = VersionBounds(engine.group(), range);
  auto shown = engine.NewIterator(options);
  StepScan scan(engine, range, limits);
  while (scan.HasBudget()) {
    std::string prefix(PrefixOf(scan->key()));
    std::string key = VersionAt(prefix, tombstone.id.at);
    shown->Seek(key);
    if (!shown->status().ok()) return shown->status();
    if (shown->Valid() && shown->key() == key) {
      std::optional<Version> version = DecodeVersion(shown->value());
      if (version && version->kind == VersionKind::kTombstone) batch.Put(key, shown->value());
    }
    scan.SkipTo(PrefixEnd(prefix));
  }
  return scan.Passed();
}

absl::StatusOr<Purged> PurgeHidden(const LayeredEngine& engine, const Layer& tombstone,
                                   const LayerLimits& limits, WriteBatch& batch) {
  KVD_CHECK(tombstone.id.kind == LayerKind::kTombstone);
  const KeyRange& range = tombstone.ranges.front();
  const Timestamp at = tombstone.id.at;
  StepScan scan(engine, range, limits);
  bool survivors = false;
  std::vector<std::string> hidden;
  std::vector<Extent> long_histories;
  while (scan.HasBudget()) {
    const std::string prefix(PrefixOf(scan->key()));
    const std::string end = PrefixEnd(prefix);
    survivors = survivors || TimestampOf(scan->key()) >= at;
    scan.SkipTo(VersionAt(prefix, at));
    if (scan.IsIn(prefix) && TimestampOf(scan->key()) == at) {
      // The compaction filter removes the versions below a row of the same change.
      std::optional<Version> version = DecodeVersion(scan->value());
      if (!version || version->kind != VersionKind::kOutcome) scan.SkipTo(end);
    }
    for (int i = 0; i < kStepsPerSeek && scan.IsIn(prefix); ++i, scan.Next())
      hidden.emplace_back(scan->key());
    if (scan.IsIn(prefix)) long_histories.push_back({std::string(scan->key()), end});
    scan.SkipTo(end);
  }
  absl::StatusOr<KeyRange> passed = scan.Passed();
  if (!passed.ok()) return passed.status();
  if (survivors || *passed == range) {
    for (const std::string& key : hidden) batch.Delete(key);
    for (const Extent& history : long_histories) batch.DeleteRange(history.lower, history.upper);
    return Purged{*std::move(passed), std::nullopt};
  }
  // A long run of hidden keys is removed with one of RocksDB's own range deletions.
  absl::StatusOr<KeyRange> rest = WhollyHidden(engine, {passed->end, range.end}, at, limits);
  if (!rest.ok()) return rest.status();
  passed->end = std::move(rest->end);
  auto [lower, upper] = VersionBounds(engine.group(), *passed);
  return Purged{*std::move(passed), Extent{std::move(lower), std::move(upper)}};
}

}  // namespace kvd::storage
