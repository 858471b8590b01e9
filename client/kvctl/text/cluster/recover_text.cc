// The plan of a recovery as text and as JSON.
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/text/cluster/controller_text.h"
#include "client/kvctl/text/cluster/recover_plan.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/words.h"
#include "proto/types/timestamp_text.h"

namespace kvd::kvctl {
namespace {

std::string Ids(const std::vector<uint64_t>& ids) { return absl::StrJoin(ids, ", "); }

// When a replica's last entry was made, by the group's clock.
std::string EntryTimeText(Timestamp at) { return at ? TimeText(at) : "-"; }

const char* StateName(v1::ShardDescriptor::State state) {
  switch (state) {
    case v1::ShardDescriptor::IMPORTING: return "arriving, not served: a move was in progress";
    case v1::ShardDescriptor::FROZEN: return "frozen: a move was in progress";
    default: return "served";
  }
}

// The arguments of kvctl restore that select the range, quoted for a shell.
std::string RangeText(const std::string& start, const std::string& end) {
  if (Escape(start) == start && Escape(end) == end) return JoinWords({"--range", start, end});
  return JoinWords(
      {"--hex", "--range", absl::BytesToHexString(start), absl::BytesToHexString(end)});
}

std::string ShardsText(const v1::GroupStatus& status) {
  std::string out;
  for (const v1::ShardDescriptor& shard : status.shards()) {
    absl::StrAppend(&out, "    shard ", shard.shard_id(), " (",
                    RangeText(shard.range().start(), shard.range().end()), ") epoch ",
                    shard.epoch(), ", ", StateName(shard.state()), "\n");
  }
  return out;
}

std::string LossText(const LostGroup& lost) {
  const v1::GroupStatus& best = lost.survivors[0].status;
  std::string out;
  if (lost.may_lose) {
    absl::StrAppend(&out, "  may be lost: entries after index ", best.last_index(),
                    ", acknowledged by stores ", Ids(lost.gone_stores), " (replicas ",
                    Ids(lost.gone_replicas),
                    ") alone; it is unknown whether any exist. They may contain\n"
                    "    acknowledged writes, which clients may have read, steps of shard moves "
                    "and changes of replicas\n");
  } else {
    absl::StrAppend(&out,
                    "  nothing that was acknowledged is lost: every former majority has a member "
                    "that responds\n");
  }
  if (best.last_index() > best.commit_index()) {
    absl::StrAppend(&out, "  kept as well: entries ", best.commit_index() + 1, " to ",
                    best.last_index(), ", which may or may not have been acknowledged\n");
  }
  return out;
}

// Neighbours as one range: an operator has to know which keys are given up, not how they were cut.
std::string AllLostText(const LostGroup& lost) {
  std::string out =
      "  no responding store has a replica of it: all its data is lost, unless one of its stores ";
  if (!lost.gone_stores.empty()) absl::StrAppend(&out, "(", Ids(lost.gone_stores), ") ");
  out += "comes back\n";
  std::vector<LostRange> ranges;
  for (const LostRange& range : lost.ranges) {
    if (!ranges.empty() && ranges.back().end == range.start) {
      ranges.back().end = range.end;
    } else {
      ranges.push_back(range);
    }
  }
  for (const LostRange& range : ranges)
    absl::StrAppend(&out, "  keys that would be lost: ", RangeText(range.start, range.end), "\n");
  return out;
}

std::string GroupPlanText(const LostGroup& lost) {
  std::string out = absl::StrCat("group ", lost.group, lost.group == 1 ? " (the controller)" : "",
                                 " has no majority\n");
  if (lost.survivors.empty()) return out + AllLostText(lost);
  std::vector<std::vector<std::string>> rows = {{"STORE", "REPLICA", "STATE", "TERM", "LAST",
                                                 "COMMIT", "APPLIED", "LAST TIME", "IN THE WAY"}};
  for (const Survivor& s : lost.survivors) {
    const v1::GroupStatus& g = s.status;
    bool best = &s == &lost.survivors.front();
    rows.push_back({std::to_string(s.store), std::to_string(g.replica_id()), best ? "best" : "up",
                    std::to_string(g.term()), PositionText(g), std::to_string(g.commit_index()),
                    std::to_string(g.applied_index()),
                    EntryTimeText(Timestamp(g.applied_timestamp())),
                    g.recovery_refusal().empty() ? "-" : Escape(g.recovery_refusal())});
  }
  for (const auto& r : lost.survivors[0].status.replicas()) {
    for (uint64_t gone : lost.gone_replicas) {
      if (r.replica_id() == gone)
        rows.push_back({std::to_string(r.store_id()), std::to_string(gone), "gone"});
    }
  }
  return absl::StrCat(out, Table(rows), ShardsText(lost.survivors[0].status), LossText(lost));
}

std::string WholeText(const RecoveryPlan& plan) {
  std::vector<uint64_t> whole;
  for (const auto& [group, leader] : plan.whole) whole.push_back(group);
  if (whole.empty()) return "";
  return absl::StrCat(whole.size(),
                      whole.size() == 1 ? " group has a majority: " : " groups have a majority: ",
                      Ids(whole), "\n");
}

// A cluster ID may exceed the precision of a JSON number.
std::string ClustersJson(const std::vector<uint64_t>& ids) {
  return ids.empty() ? "[]" : absl::StrCat("[\"", absl::StrJoin(ids, "\", \""), "\"]");
}

std::string PlanJson(const RecoveryPlan& plan, uint64_t only) {
  std::vector<std::string> unreachable, whole, lost;
  for (const auto& [store, why] : plan.unreachable)
    unreachable.push_back(
        absl::StrCat("{\"store_id\": ", store, ", \"error\": ", JsonText(why), "}"));
  for (const auto& [group, leader] : plan.whole) whole.push_back(std::to_string(group));
  for (const LostGroup& l : plan.lost) {
    if (only != 0 && l.group != only) continue;
    std::vector<std::string> survivors, ranges;
    for (const LostRange& r : l.ranges) {
      ranges.push_back(absl::StrCat("{\"shard_id\": ", r.shard, ", ", JsonBytes("start", r.start),
                                    ", ", JsonBytes("end", r.end), "}"));
    }
    for (const Survivor& s : l.survivors) {
      survivors.push_back(
          absl::StrCat("{\"store_id\": ", s.store, ", \"status\": ", ToJson(s.status), "}"));
    }
    lost.push_back(absl::StrCat("{\"group_id\": ", l.group, ", \"gone_stores\": [",
                                Ids(l.gone_stores), "], \"gone_replicas\": [", Ids(l.gone_replicas),
                                "], \"may_lose\": ", l.may_lose ? "true" : "false",
                                ", \"ranges\": [", absl::StrJoin(ranges, ", "),
                                "], \"survivors\": [", absl::StrJoin(survivors, ", "), "]}"));
  }
  return absl::StrCat("{\"cluster_id\": \"", plan.cluster, "\", \"unreachable\": [",
                      absl::StrJoin(unreachable, ", "), "], \"whole\": [",
                      absl::StrJoin(whole, ", "), "], \"lost\": [", absl::StrJoin(lost, ", "),
                      "], \"standbys\": ", ClustersJson(plan.standbys),
                      ", \"standbys_ahead\": ", ClustersJson(plan.ahead),
                      ", \"commands\": ", JsonTextArray(plan.commands), "}\n");
}

}  // namespace

std::string PlanText(const RecoveryPlan& plan, uint64_t group, bool json) {
  if (json) return PlanJson(plan, group);
  std::string out;
  for (const auto& [store, why] : plan.unreachable)
    absl::StrAppend(&out, "store ", store, " did not respond: ", Escape(why), "\n");
  absl::StrAppend(&out, WholeText(plan));
  for (uint64_t id : plan.ahead) {
    absl::StrAppend(&out, "This cluster has lost acknowledged writes, and its standby (cluster ",
                    id,
                    ") has the only copy.\n"
                    "To keep them, promote that standby, or save them as its kvctl health "
                    "describes.\n");
  }
  bool any = false;
  for (const LostGroup& lost : plan.lost) {
    if (group != 0 && lost.group != group) continue;
    absl::StrAppend(&out, "\n", GroupPlanText(lost));
    any = true;
  }
  if (!any) return out + "nothing to recover\n";
  // Without the controller, a store that has restarted may not know the standbys.
  if (!plan.standbys.empty() || plan.ControllerLost()) {
    absl::StrAppend(
        &out,
        plan.standbys.empty() ? "\nIf this cluster has a standby, it"
                              : absl::StrCat("\nThis cluster has a standby (cluster ",
                                             Ids(plan.standbys), "), which"),
        " may have writes that a recovery loses.\n"
        "To keep them, run kvctl standby promote --replace-primary against the standby instead.\n"
        "After a recovery, the standby stops and keeps them: its kvctl health tells how to save "
        "them.\n");
  }
  if (plan.commands.empty()) return out;
  absl::StrAppend(
      &out,
      "\nIf a store that did not respond can be restarted, restart it: then nothing is lost.\n"
      "If the stores are permanently lost, run these commands in order:\n");
  for (const std::string& command : plan.commands)
    absl::StrAppend(&out, "  ", Escape(command), "\n");
  return out;
}

}  // namespace kvd::kvctl
