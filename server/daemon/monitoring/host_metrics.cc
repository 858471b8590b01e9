#include "server/daemon/monitoring/host_metrics.h"

#include <string>

namespace kvd::server {
namespace {

using GroupLabels = std::map<std::string, std::string>;

void CollectReplica(const raft::HostSet& host, GroupId group, const GroupLabels& labels,
                    service::Metrics* metrics) {
  const raft::Core& core = host.core(group);
  auto set = metrics->GaugeSetter(labels);
  set("kvd_raft_term", "Current term", core.term().value());
  set("kvd_raft_is_leader", "1 if this store leads the group", core.IsLeader() ? 1 : 0);
  set("kvd_raft_leader_store", "Store believed to lead, 0 if unknown",
      host.LeaderStore(group).value());
  set("kvd_raft_commit_index", "Committed log index", core.commit_index().value());
  set("kvd_raft_applied_index", "Applied log index", core.applied_index().value());
  set("kvd_raft_log_start_index", "Index after which the log is retained",
      core.log().retained_start().value());
  set("kvd_raft_commit_lag_entries", "Entries in the log that are not committed",
      core.log().last_index() - core.commit_index());
  set("kvd_raft_apply_lag_entries", "Entries committed that are not applied",
      core.commit_index() - core.applied_index());
  set("kvd_raft_pending_proposals", "Proposals waiting to be applied",
      host.pending_proposals(group));
  set("kvd_state_missing",
      "1 while the replica waits for a snapshot of the state from another replica",
      core.NeedsState() ? 1 : 0);
  const raft::Host& own = *host.HostOf(group);
  set("kvd_raft_log_retained_bytes",
      "Bytes of truncated log that are retained for lagging replicas", own.RetainedBytes(group));
  set("kvd_replica_caught_up", "1 if the replica is a voter with a current state",
      own.IsCaughtUp(group) ? 1 : 0);
  set("kvd_group_write_limit_bytes_per_second",
      "Rate to which the leader slows writes for a copy or for compactions, 0 if unlimited",
      own.WriteLimitOf(group));
  set("kvd_group_voters", "Voters of the group", core.configuration().voters.size());
  if (!core.IsLeader()) return;
  for (const raft::Member& member : core.configuration().Members()) {
    auto progress = core.progress().find(member.replica);
    if (progress == core.progress().end()) continue;
    GroupLabels replica = labels;
    replica["store"] = std::to_string(member.store.value());
    auto lag = core.commit_index() - std::min(core.commit_index(), progress->second.match());
    metrics->Set("kvd_replica_lag_entries",
                 "Committed entries that a follower lacks, as seen by its leader",
                 static_cast<double>(lag), replica);
  }
}

void CollectShards(const shard::DataGroup& state, bool leads, const GroupLabels& labels,
                   service::Metrics* metrics) {
  auto set = metrics->GaugeSetter(labels);
  set("kvd_group_shards", "Shards of the group", state.meta().shards.shards().size());
  if (!leads) return;
  shard::ShardStats all;
  for (const auto& [start, shard] : state.meta().shards.shards()) {
    shard::ShardStats stats = state.load().Stats(shard.id);
    all.bytes += stats.bytes;
    all.reads += stats.reads;
    all.writes += stats.writes;
  }
  set("kvd_group_bytes", "Approximate disk size of the shards that this store leads", all.bytes);
  set("kvd_group_reads_per_second", "Keys read per second on the leader, over the last few seconds",
      all.reads);
  set("kvd_group_writes_per_second", "Keys written per second, over the last few seconds",
      all.writes);
}

void CollectCounters(const raft::HostCounters& counters, service::Metrics* metrics) {
  auto total = [metrics](const char* name, const char* help, auto value) {
    metrics->SetTotal(name, help, static_cast<double>(value));
  };
  total("kvd_raft_proposals_total", "Proposals accepted here", counters.proposals);
  total("kvd_raft_messages_sent_total", "Raft messages sent", counters.messages_sent);
  total("kvd_raft_entries_applied_total", "Log entries applied", counters.entries_applied);
  total("kvd_raft_apply_stalls_total",
        "Times that applying entries stalled until the write buffers were flushed",
        counters.apply_stalls);
  total("kvd_raft_elections_won_total", "Elections won", counters.elections_won);
  total("kvd_raft_transfers_received_total", "Elections won that were transfers of leadership",
        counters.transfers_received);
  total("kvd_raft_snapshots_sent_total", "Snapshots sent and installed elsewhere",
        counters.snapshots_sent);
  total("kvd_snapshot_sent_bytes_total", "Bytes of snapshots sent", counters.snapshot_bytes_sent);
  total("kvd_raft_snapshots_installed_total", "Snapshots installed here",
        counters.snapshots_installed);
}

// Of all groups together.
void CollectRows(const node::Groups& groups, service::Metrics* metrics) {
  uint64_t hits = 0, misses = 0, bytes = 0, swept = 0, row_layers = 0, range_tombstones = 0;
  for (const auto& [id, local] : groups.all()) {
    if (storage::SharedLayers layers = local.group->layers()) {
      row_layers += layers->rows().size();
      range_tombstones += layers->layers().size() - layers->rows().size();
    }
    hits += local.group->row_cache().hits();
    misses += local.group->row_cache().misses();
    bytes += local.group->row_cache().bytes();
    swept += local.group->handlers().garbage.swept();
  }
  metrics->SetTotal("kvd_row_cache_hits_total", "Key reads served from the row cache",
                    static_cast<double>(hits));
  metrics->SetTotal("kvd_row_cache_misses_total",
                    "Key reads that missed the row cache, while it is enabled",
                    static_cast<double>(misses));
  metrics->Set("kvd_row_cache_bytes", "Upper bound of the memory used by the row cache",
               static_cast<double>(bytes));
  metrics->SetTotal("kvd_swept_keys_total", "Dead keys removed by the sweep",
                    static_cast<double>(swept));
  metrics->Set("kvd_bulk_ingestions_pending",
               "Committed parts of bulk changes whose rows are not ingested yet",
               static_cast<double>(row_layers));
  metrics->Set("kvd_range_tombstones", "Range tombstones whose hidden versions are still stored",
               static_cast<double>(range_tombstones));
}

}  // namespace

void CollectHost(const raft::HostSet& host, const node::Groups& groups, service::Metrics* metrics) {
  for (GroupId group : host.groups()) {
    GroupLabels labels = {{"group", std::to_string(group.value())}};
    CollectReplica(host, group, labels, metrics);
    CollectShards(*groups.all().at(group).group, host.core(group).IsLeader(), labels, metrics);
  }
  CollectCounters(host.counters(), metrics);
  CollectRows(groups, metrics);
}

}  // namespace kvd::server
