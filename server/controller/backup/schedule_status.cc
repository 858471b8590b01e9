#include "server/controller/backup/schedule_status.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "server/controller/backup/schedule_rules.h"

namespace kvd::node {
namespace {

std::string ProgressText(const char* activity, const BackupParts& parts) {
  auto done = std::count_if(parts.begin(), parts.end(), [](const auto& p) { return p.done(); });
  return absl::StrCat(activity, " (", done, " of ", parts.size(), " ranges)");
}

}  // namespace

v1::BackupScheduleStatus StatusOf(const ScheduleRecord& record, const ClusterFacts& facts) {
  v1::BackupScheduleStatus status;
  *status.mutable_schedule() = record.schedule();
  status.set_restorable(record.restorable());
  status.set_chain(record.chain().handle().id());
  status.set_last_full(record.last_full());
  status.set_encrypted(record.encrypted());
  status.set_history_bytes(HistoryBytesOf(record, facts));
  if (Timestamp pin = PinOf(record, facts.now); pin != kTimestampMax)
    status.set_history_since(pin.value());
  status.set_history_bytes_max(HistoryBytesMaxOf(record, facts));
  status.set_abandoned_reason(record.abandoned_reason());
  status.set_abandoned_at(record.abandoned_at());
  if (record.has_verified()) *status.mutable_verification() = record.verified();
  std::vector<std::string> activities;
  if (WantsNewChain(record, facts.now)) activities.emplace_back("opening the target");
  for (const internal::v1::ChainRecord* chain : {&record.chain(), &record.next()}) {
    if (!chain->has_run()) continue;
    const internal::v1::BackupRun& run = chain->run();
    activities.push_back(
        ProgressText(run.after() == 0 ? "full backup" : "incremental backup", run.parts()));
    for (const auto& part : run.parts()) status.set_rows(status.rows() + part.hash().rows());
  }
  if (record.has_verification())
    activities.push_back(ProgressText("verification", record.verification().chain_parts()));
  if (record.prune_below() != 0) activities.emplace_back("deleting expired chains");
  status.set_activity(absl::StrJoin(activities, ", "));
  return status;
}

}  // namespace kvd::node
