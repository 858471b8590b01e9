// What happened in simulated clusters that look after themselves.
#pragma once

#include <cstdint>
#include <string>

namespace kvd::sim {

// Each counts something that must happen at least once over many seeds.
struct WorldReport {
  uint64_t events = 0;
  uint64_t operations = 0;  // of clients
  uint64_t unknown = 0;
  uint64_t refused = 0;         // as disks are full
  uint64_t writes_batched = 0;  // applied after another write of their entry, on any replica
  uint64_t crashes = 0;
  uint64_t cuts = 0;
  uint64_t pauses = 0;
  uint64_t messages_lost = 0;
  uint64_t messages_doubled = 0;
  uint64_t messages_late = 0;
  uint64_t clock_jumps = 0;
  uint64_t clock_rates = 0;    // changed while the clock ran
  uint64_t clocks_ahead = 0;   // all at once, by an hour, for a while
  uint64_t clocks_adrift = 0;  // seeds whose clocks drift further than leases allow for
  uint64_t disks_slow = 0;
  uint64_t disks_paused = 0;
  uint64_t disks_filled = 0;
  uint64_t engines_stalled = 0;
  uint64_t states_lost = 0;
  uint64_t states_damaged = 0;
  uint64_t states_rebuilt = 0;
  uint64_t logs_damaged = 0;
  uint64_t verifications = 0;
  uint64_t disks_lost = 0;
  uint64_t disks_put_back = 0;    // to what they were some time before
  uint64_t stores_back = 0;       // at the address of one whose disk was lost
  uint64_t stores_elsewhere = 0;  // in the stead of one whose disk was lost, at another address
  uint64_t stores_given_up = 0;   // by an operator, while they had replicas
  uint64_t stores_replaced = 0;   // as they were silent for long
  uint64_t moved = 0;
  uint64_t split = 0;
  uint64_t merged = 0;
  uint64_t cancelled = 0;
  uint64_t groups_made = 0;
  uint64_t replica_changes = 0;
  uint64_t drained = 0;
  uint64_t scans = 0;
  uint64_t empty_ranges = 0;  // that a store remembered when a scan began
  uint64_t multi_gets = 0;
  uint64_t reads_after_writes = 0;  // scans and multi-gets that had to see a certain write
  uint64_t keys_ended = 0;          // as their time to live was over
  uint64_t timestamps_refused = 0;  // of clients that are an hour ahead
  uint64_t leases_granted = 0;
  uint64_t leases_revoked = 0;
  uint64_t keys_held = 0;  // seen while their leases lasted
  uint64_t list_transactions = 0;
  uint64_t lists_read_steadily = 0;  // transactions that only read, and needed no commit
  uint64_t transfers = 0;
  uint64_t transfers_refused = 0;
  uint64_t ranges_held = 0;  // under the condition that they had not changed
  uint64_t audits = 0;
  uint64_t changes_watched = 0;
  uint64_t history_watches = 0;  // completed
  uint64_t incremental_backups = 0;
  uint64_t watches_too_late = 0;  // what they wanted was forgotten
  uint64_t load_splits = 0;
  uint64_t small_merges = 0;
  uint64_t outputs_published = 0;
  uint64_t outputs_merged = 0;
  uint64_t outputs_discarded = 0;
  uint64_t outputs_displaced = 0;   // by newer jobs
  uint64_t outputs_reopened = 0;    // as shards had moved
  uint64_t outputs_resumed = 0;     // by a leader that knew what the log says
  uint64_t outputs_in_the_way = 0;  // of writes
  uint64_t jobs_done = 0;
  uint64_t jobs_given_up = 0;  // failed or cancelled
  uint64_t job_reruns = 0;     // of tasks
  uint64_t job_rows = 0;       // of outputs that were compared with their input
  uint64_t job_files_damaged = 0;
  uint64_t bulk_committed = 0;
  uint64_t bulk_range_deletes = 0;  // of those, without rows
  uint64_t bulk_undos = 0;          // of those, exclusive
  uint64_t bulk_cancelled = 0;
  uint64_t bulk_abandoned = 0;
  uint64_t bulk_rounds = 0;        // after the first of a change
  uint64_t bulk_transactions = 0;  // on the keys of bulk changes
  uint64_t full_backups_by_stores = 0;
  uint64_t incremental_backups_by_stores = 0;
  uint64_t backup_rows = 0;
  uint64_t chains_switched = 0;
  uint64_t chains_verified = 0;
  uint64_t chains_pruned = 0;
  uint64_t corrupt_chains_detected = 0;
  uint64_t target_calls_failed = 0;

  std::string ToString() const;
  // What did not happen at all; empty if everything did.
  std::string Missing() const;
  WorldReport& operator+=(const WorldReport& other);
};

}  // namespace kvd::sim
