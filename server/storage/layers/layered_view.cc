#include "server/storage/layers/layered_view.h"

#include <algorithm>
#include <vector>

#include "server/storage/layers/hiding_iterator.h"
#include "server/storage/layers/merged_iterator.h"
#include "server/storage/layers/rows_iterator.h"
#include "server/storage/layers/segmented_iterator.h"
#include "server/storage/layers/tombstone_iterator.h"
#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::storage {
namespace {

bool HasRowsIn(const LayerSet::Rows& rows, const IterateOptions& options) {
  return rows.id.at > options.above && (!options.live_at || rows.id.at <= options.live_at) &&
         !Overlapping(rows.extents, options.lower, options.upper).empty();
}

// Requires: `options.above` leaves out no version whose added tombstone matters.
std::unique_ptr<Iterator> OpenSegment(const View& base, const LayerSet& layers,
                                      const TimeInterval& hidden, const IterateOptions& options) {
  // The blocks are opened first: rows are ingested before their blocks are removed.
  std::vector<std::unique_ptr<Iterator>> sources(1);
  for (const LayerSet::Rows& rows : layers.rows()) {
    if (HasRowsIn(rows, options))
      sources.push_back(std::make_unique<RowsIterator>(base, layers.group(), &rows, options));
  }
  // A hidden version must not decide whether a range tombstone finds its key alive.
  sources[0] = NewHidingIterator(base.NewIterator(options), hidden);
  std::unique_ptr<Iterator> versions = sources.size() == 1
                                           ? std::move(sources[0])
                                           : std::make_unique<MergedIterator>(std::move(sources));
  auto fragments = layers.FragmentsIn(options.lower, options.upper);
  if (fragments.empty()) return versions;
  return std::make_unique<TombstoneIterator>(std::move(versions), fragments,
                                             options.live_at ? options.live_at : kTimestampMax);
}

// Cuts the bounds where the hint `above` changes. A read of the live keys skips the files that a
// range tombstone hides. A read of changes needs older versions wherever a newer range tombstone
// has deleted them.
std::vector<IterateOptions> Segments(const LayerSet& layers, const IterateOptions& options) {
  std::vector<IterateOptions> segments = {options};
  auto continue_at = [&](const std::string& lower, Timestamp above) {
    if (segments.back().above == above || (!options.upper.empty() && lower >= options.upper))
      return;
    if (lower > segments.back().lower) {
      segments.back().upper = lower;
      segments.push_back(options);
      segments.back().lower = lower;
    }
    segments.back().above = above;
    segments.back().bulk = options.bulk && !above;
  };
  if (!options.above && !options.live_at) return segments;
  for (const LayerSet::Fragment& fragment : layers.FragmentsIn(options.lower, options.upper)) {
    const std::vector<Timestamp>& at = fragment.tombstones;
    Timestamp above = at.back() > options.above ? Timestamp() : options.above;
    auto later = std::upper_bound(at.begin(), at.end(), options.live_at);
    if (later != at.begin()) above = *std::prev(later) - 1;
    continue_at(fragment.lower, above);
    continue_at(fragment.upper, options.above);
  }
  return segments;
}

}  // namespace

std::unique_ptr<Iterator> NewLayeredIterator(const View& base, const SharedLayers& layers,
                                             const TimeInterval& hidden,
                                             const IterateOptions& options) {
  auto has_rows = [&options](const LayerSet::Rows& rows) { return HasRowsIn(rows, options); };
  bool layered = layers != nullptr && (!layers->FragmentsIn(options.lower, options.upper).empty() ||
                                       std::ranges::any_of(layers->rows(), has_rows));
  if (!layered) return NewHidingIterator(base.NewIterator(options), hidden);
  return std::make_unique<SegmentedIterator>(
      Segments(*layers, options), [&base, layers, hidden](const IterateOptions& segment) {
        return OpenSegment(base, *layers, hidden, segment);
      });
}

absl::StatusOr<std::optional<std::string>> GetLayered(const View& base, const SharedLayers& layers,
                                                      const TimeInterval& hidden,
                                                      std::string_view key) {
  if (IsHidden(key, hidden)) return std::nullopt;
  auto same_time = [key](const Layer& layer) { return layer.id.at == TimestampOf(key); };
  if (layers == nullptr || !IsVersionKey(key) || std::ranges::none_of(layers->layers(), same_time))
    return base.Get(key);
  IterateOptions options;
  options.lower = PrefixOf(key);
  options.upper = PrefixEnd(options.lower);
  options.one_prefix = true;
  auto it = NewLayeredIterator(base, layers, hidden, options);
  it->Seek(key);
  if (it->Valid() && it->key() == key) return std::optional<std::string>(it->value());
  if (!it->status().ok()) return it->status();
  return std::nullopt;
}

}  // namespace kvd::storage
