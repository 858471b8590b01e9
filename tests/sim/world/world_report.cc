#include "tests/sim/world/world_report.h"

#include "absl/strings/str_cat.h"

namespace kvd::sim {

namespace {

struct WorldCounter {
  const char* name;
  uint64_t WorldReport::*count;
};
constexpr WorldCounter kCounters[] = {
    {"events", &WorldReport::events},
    {"operations", &WorldReport::operations},
    {"unknown", &WorldReport::unknown},
    {"refused by full disks", &WorldReport::refused},
    {"writes batched", &WorldReport::writes_batched},
    {"crashes", &WorldReport::crashes},
    {"cuts", &WorldReport::cuts},
    {"pauses", &WorldReport::pauses},
    {"messages lost", &WorldReport::messages_lost},
    {"doubled", &WorldReport::messages_doubled},
    {"late", &WorldReport::messages_late},
    {"clock jumps", &WorldReport::clock_jumps},
    {"changed clock rates", &WorldReport::clock_rates},
    {"times that all clocks were ahead", &WorldReport::clocks_ahead},
    {"worlds with clocks adrift", &WorldReport::clocks_adrift},
    {"slow disks", &WorldReport::disks_slow},
    {"paused disks", &WorldReport::disks_paused},
    {"full disks", &WorldReport::disks_filled},
    {"engines stalled", &WorldReport::engines_stalled},
    {"states lost", &WorldReport::states_lost},
    {"states damaged", &WorldReport::states_damaged},
    {"states rebuilt", &WorldReport::states_rebuilt},
    {"logs damaged", &WorldReport::logs_damaged},
    {"verifications", &WorldReport::verifications},
    {"disks lost", &WorldReport::disks_lost},
    {"disks put back", &WorldReport::disks_put_back},
    {"stores back at their address", &WorldReport::stores_back},
    {"stores elsewhere instead", &WorldReport::stores_elsewhere},
    {"stores given up", &WorldReport::stores_given_up},
    {"stores replaced", &WorldReport::stores_replaced},
    {"shards moved", &WorldReport::moved},
    {"split", &WorldReport::split},
    {"merged", &WorldReport::merged},
    {"operations cancelled", &WorldReport::cancelled},
    {"groups made", &WorldReport::groups_made},
    {"changes of replicas", &WorldReport::replica_changes},
    {"stores drained", &WorldReport::drained},
    {"scans", &WorldReport::scans},
    {"empty ranges", &WorldReport::empty_ranges},
    {"multi-gets", &WorldReport::multi_gets},
    {"reads after writes", &WorldReport::reads_after_writes},
    {"keys that ended", &WorldReport::keys_ended},
    {"timestamps refused", &WorldReport::timestamps_refused},
    {"leases granted", &WorldReport::leases_granted},
    {"leases revoked", &WorldReport::leases_revoked},
    {"keys held", &WorldReport::keys_held},
    {"transactions on lists", &WorldReport::list_transactions},
    {"of them read without a commit", &WorldReport::lists_read_steadily},
    {"transfers", &WorldReport::transfers},
    {"transfers refused", &WorldReport::transfers_refused},
    {"ranges held", &WorldReport::ranges_held},
    {"audits", &WorldReport::audits},
    {"changes watched", &WorldReport::changes_watched},
    {"watches from history", &WorldReport::history_watches},
    {"incremental backups", &WorldReport::incremental_backups},
    {"watches that came too late", &WorldReport::watches_too_late},
    {"split by load", &WorldReport::load_splits},
    {"merged as they are small", &WorldReport::small_merges},
    {"outputs published", &WorldReport::outputs_published},
    {"merged into what was there", &WorldReport::outputs_merged},
    {"discarded", &WorldReport::outputs_discarded},
    {"displaced by newer jobs", &WorldReport::outputs_displaced},
    {"staged anew", &WorldReport::outputs_reopened},
    {"resumed", &WorldReport::outputs_resumed},
    {"writes refused for them", &WorldReport::outputs_in_the_way},
    {"jobs done", &WorldReport::jobs_done},
    {"failed or cancelled", &WorldReport::jobs_given_up},
    {"tasks run again", &WorldReport::job_reruns},
    {"rows compared", &WorldReport::job_rows},
    {"files of jobs damaged", &WorldReport::job_files_damaged},
    {"bulk changes committed", &WorldReport::bulk_committed},
    {"range deletes", &WorldReport::bulk_range_deletes},
    {"undos", &WorldReport::bulk_undos},
    {"bulk changes cancelled", &WorldReport::bulk_cancelled},
    {"bulk changes abandoned", &WorldReport::bulk_abandoned},
    {"bulk changes staged again", &WorldReport::bulk_rounds},
    {"transactions beside bulk changes", &WorldReport::bulk_transactions},
    {"full backups by the stores", &WorldReport::full_backups_by_stores},
    {"incremental backups by the stores", &WorldReport::incremental_backups_by_stores},
    {"rows of those backups", &WorldReport::backup_rows},
    {"chains continued by a new one", &WorldReport::chains_switched},
    {"chains verified", &WorldReport::chains_verified},
    {"chains deleted", &WorldReport::chains_pruned},
    {"corrupt chains detected", &WorldReport::corrupt_chains_detected},
    {"failed calls to targets", &WorldReport::target_calls_failed},
};

}  // namespace

std::string WorldReport::ToString() const {
  std::string text;
  for (const WorldCounter& c : kCounters)
    absl::StrAppend(&text, text.empty() ? "" : ", ", this->*c.count, " ", c.name);
  return text;
}

std::string WorldReport::Missing() const {
  std::string text;
  for (const WorldCounter& c : kCounters) {
    if (this->*c.count == 0) absl::StrAppend(&text, text.empty() ? "" : ", ", c.name);
  }
  return text;
}

WorldReport& WorldReport::operator+=(const WorldReport& other) {
  for (const WorldCounter& c : kCounters) this->*c.count += other.*c.count;
  return *this;
}

}  // namespace kvd::sim
