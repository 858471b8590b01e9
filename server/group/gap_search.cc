#include "server/group/gap_search.h"

#include <utility>

namespace kvd::shard {

void GapSearch::Run() {
  // Outputs and a standby's copies change keys without reporting each write.
  if (!replica_.ready() || !replica_.EngineIsCurrent() || replica_.meta.outputs.locks() ||
      !replica_.meta.standby.writable())
    return;
  while (true) {
    if (!candidate_)
      candidate_ = replica_.row_cache.gaps().TakeCandidate(replica_.options.gap_lookups_min);
    if (!candidate_) return;
    if (!look_up_.Try(
            replica_.loop_disk, [this] { Examine(*candidate_); }, [this] { Run(); }))
      return;
    candidate_.reset();
  }
}

void GapSearch::Examine(KeyRange range) {
  if (!replica_.meta.shards.ServesRange(range)) return;
  const storage::ScanOptions options{
      .range = range, .at = replica_.meta.clock, .reverse = true, .examined_max = 8};
  auto unread = replica_.reader().Scan(options, [&range](const std::string& key, auto&&...) {
    range.start = key + '\0';
    return false;
  });
  if (Attempt::HasMissed()) return;
  if (!unread.ok()) return replica_.Unread(unread.status());
  if (unread->has_value()) range.start = **unread + '\0';
  replica_.row_cache.gaps().Add(std::move(range), options.at);
}

}  // namespace kvd::shard
