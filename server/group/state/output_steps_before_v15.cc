// The steps of a job's output before cluster version 15, which stages rows instead of blocks.
#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "server/group/state/output_codec.h"
#include "server/group/state/output_table.h"

namespace kvd::shard {

// All rows were in before it was prepared: those that come later came before.
absl::Status OutputTable::Stage(const OutputStep& step, OutputEffect* effect) const {
  const OutputRecord* record = Find(step.owner);
  if (record == nullptr || record->token != step.token) return Gone(step);
  effect->answer.token = record->token;
  if (record->phase != OutputPhase::kStaging) return absl::OkStatus();
  auto range = record->ranges.begin();
  std::string outside;
  bool inside = ForEachOutputRow(step.rows, [&](const OutputRow& row) {
    while (range != record->ranges.end() && !range->end.empty() && range->end <= row.key) ++range;
    if (range != record->ranges.end() && range->Contains(row.key)) return true;
    outside = row.key;
    return false;
  });
  if (!inside)
    return absl::InvalidArgumentError(absl::StrCat("rows: key ", Printable(outside),
                                                   " is not in what was opened here, or behind"));
  effect->takes_rows = true;
  return absl::OkStatus();
}

void OutputTable::Resolve(const OutputOwner& owner, const std::string& next, OutputEffect* effect) {
  if (next.empty()) return End(owner, records_.at(owner).at, effect);
  records_.at(owner).resolved = next;
  effect->changed.push_back(owner);
  Note();
}

const OutputRecord* OutputTable::Orphan() const {
  for (const auto& [owner, record] : records_) {
    if (IsClosed(owner)) return &record;
  }
  return nullptr;
}

}  // namespace kvd::shard
