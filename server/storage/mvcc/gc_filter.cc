#include "server/storage/mvcc/gc_filter.h"

#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::storage {

bool GcFilter::Drops(std::string_view engine_key, std::string_view value) {
  if (!IsVersionKey(engine_key)) return false;
  GroupId group = GroupOf(engine_key);
  if (group != group_) {
    group_ = group;
    group_safe_point_ = safe_point_(group);
    if (sees_all_levels_ && layer_pin_) group_pin_ = layer_pin_(group);
    if (discarded_) group_discarded_ = discarded_(group);
  }
  if (PrefixOf(engine_key) != prefix_) {
    prefix_ = PrefixOf(engine_key);
    newest_seen_ = false;
  }
  if (TimestampOf(engine_key) > group_safe_point_) return false;
  if (newest_seen_) return true;
  auto version = DecodeVersion(value);
  if (!version) return false;  // damage is for the reader to report
  // Tokens below the safe point are refused: nobody can ask for this outcome.
  if (version->kind == VersionKind::kOutcome) return true;
  for (const TimeInterval& interval : group_discarded_) {
    if (interval.Contains(TimestampOf(engine_key))) return false;
  }
  newest_seen_ = true;
  return sees_all_levels_ && TimestampOf(engine_key) <= group_pin_ &&
         IsDead(*version, group_safe_point_);
}

}  // namespace kvd::storage
