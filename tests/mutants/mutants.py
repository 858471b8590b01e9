#!/usr/bin/env -S python3 -B
"""Plants known mistakes in the code, one at a time, and shows that the simulators find each.

    tests/mutants/mutants.py [--only NAME ...] [--by SIMULATOR ...] [--quarter N] [--seeds N] [--core-seeds N]
    tests/mutants/mutants.py --check

Each mutant is a small replacement that has cost some real system data. It is built in a copy of the tree. The tests of a
group's state, the scenarios and a few seeds of each simulator then run, followed by more seeds, until one fails. A
failure counts only if the unchanged tree passes the same test or seed. A mutant that no seed within the limit finds is
a hole in the checkers, and so is one whose runs hang, unless it may: the exit code is 1.

Mutants of code that the simulators do not reach, or reach rarely, name the CTest test that must detect them.

--check builds and runs nothing: it tells whether the code that each mutant replaces is still there, in a second.
"""
import argparse
import pathlib
import re
import shutil
import subprocess
import sys
import time

from scenario_mutants import SCENARIO_MUTANTS
from standby_mutants import STANDBY_MUTANTS

ROOT = pathlib.Path(__file__).resolve().parents[2]
SCRATCH = ROOT / ".build" / "mutants"

# A mutant has to be found within so many seeds; more are refused (docs/internals/testing/simulator.md).
SEEDS_MAX = 2000
CORE_SEEDS_MAX = 10000
RECIPE_SEEDS_MAX = 200
# The seeds of each simulator grow by rounds, so that a mutant does not wait for all seeds of those that miss it.
ROUND_DIVISORS = (100, 10, 1)
# What a run may take, for each second that the control took for as many seeds: no slow machine is a hang.
SLOWDOWN_MAX = 20

# A mutant can leave code unused, and the build treats warnings as errors.
ALLOW_WARNINGS = "".join(f'#pragma GCC diagnostic ignored "-W{warning}"\n' for warning in (
    "pragmas", "unknown-warning-option",  # gcc and clang each lack some of these warnings
    "unused-variable", "unused-but-set-variable", "unused-parameter", "unused-but-set-parameter", "unused-function",
    "unused-value", "empty-body", "parentheses", "type-limits", "misleading-indentation", "maybe-uninitialized"))

# Names of mutants whose runs may go on for ever: of these alone a hang is a find.
MAY_HANG = set()

# The simulators, the quickest first, and what builds each.
TARGETS = {"transfers": "raft_tests", "failover": "raft_tests", "read-leases": "raft_tests",
           "groups": "server_tests", "outputs": "sim_tests",
           "disks": "sim_tests", "leases": "sim_tests",
           "transactions": "sim_tests", "watches": "sim_tests", "schedules": "sim_tests",
           "cores": "core_chaos", "scenarios": "sim_tests", "jobs": "jobs_soak", "cluster": "soak",
           "backups": "world_soak", "bulk": "world_soak", "upgrade": "world_soak", "world": "world_soak",
           "standby": "standby_soak", "all-scenarios": "sim_tests"}
# The CTest tests that mutants name, and the build targets of each.
TESTS = {"layers_test": "server_tests", "sql_differential_test": "run_sql kvd kvctl kvd-worker",
         "sql_golden_test": "run_sql", "sql_skew_test": "run_sql", "backup_test": "kvd kvctl",
         "partial_restore_test": "kvd kvctl kvd-worker", **dict.fromkeys(SCENARIO_MUTANTS, "sim_tests")}

# name, file, original code, mutated code. More pairs may follow, in this file or with a tuple of one file for each.
MUTANTS = [
    ("a scan leaves out a file that it can't read, and says OK", "server/storage/engine/checked_iterator.h",
     "while (next_ != end_ && (!cursor_.Valid() || cursor_.key() >= *next_)) {", "while (false) {"),
    ("a state that can't take more holds up the loop", "raft/host/replica/applier.cc",
     "bool stalled = !replica_.state_machine->CanApply();", "bool stalled = false;"),
    ("a loop asks the file system for its free space", "server/group/maintenance/disk_watch.cc",
     "  reading->promised_bytes = promised", "  reading->free_bytes = disk_->FreeBytes();\n  reading->promised_bytes = promised"),
    ("commit an earlier term's entry by counting (figure 8)", "raft/core/core_leader.cc",
     "if (quorum <= commit_index() || log_.TermAt(quorum) != term()) return;",
     "if (quorum <= commit_index()) return;"),
    ("an empty append acknowledges what is not on disk yet", "raft/core/core_follower.cc",
     "reply.hint_term = log_.TermAt(reply.hint_index).value_or(Term());\n  }\n  SendAfterPersist(",
     "reply.hint_term = log_.TermAt(reply.hint_index).value_or(Term());\n  }\n  if (m.entries.empty()) return Send(reply);\n  SendAfterPersist("),
    ("an append is acknowledged before it is on disk", "raft/core/core_follower.cc",
     "reply.hint_term = log_.TermAt(reply.hint_index).value_or(Term());\n  }\n  SendAfterPersist(",
     "reply.hint_term = log_.TermAt(reply.hint_index).value_or(Term());\n  }\n  Send("),
    ("a vote is granted twice in a term", "raft/core/core_election.cc",
     "bool can_vote = hard_state_.vote == m.from || (!hard_state_.vote && !leader_);",
     "bool can_vote = true;"),
    ("a vote is told before it is on disk", "raft/core/core_election.cc",
     "reply.reject = !grant;\n  SendAfterPersist(std::move(reply));",
     "reply.reject = !grant;\n  Send(std::move(reply));"),
    ("a restarted voter votes at once", "raft/core/core.cc",
     "std::max(now + options_.election_timeout_min, options_.earlier_promises_end)", "now"),
    ("a lower election timeout shortens an earlier promise", "raft/core/core.cc",
     "options_.earlier_promises_end)", "now)"),
    ("a shorter log wins votes", "raft/core/core_election.cc",
     "(m.log_term == log_.last_term() && m.index >= log_.last_index());",
     "(m.log_term == log_.last_term());"),
    ("a leader that steps down drops what is not committed here", "raft/core/core.cc",
     "  if (role_ == Role::kLeader) {\n    FailReads();\n    led_since_ = now_;\n  }",
     "  if (role_ == Role::kLeader) {\n    FailReads();\n    led_since_ = now_;\n    if (commit_index() > log_.start() && commit_index() < log_.stable()) "
     "log_.TruncateFrom(commit_index() + 1), DropConfigurationsFrom(commit_index() + 1), output_.entries.clear();\n  }"),
    ("membership changes overlap, in single steps", "raft/core/core_membership.cc",
     "if (next.voters != configuration().voters) next.outgoing = configuration().voters;", ""),
    ("a joint configuration decides by its new half alone", "raft/core/quorum.h",
     "if (configuration.IsJoint()) value = std::min(value, MajorityValue(configuration.outgoing, of));", ""),
    ("no check-quorum", "raft/core/core_election.cc",
     "if (now_ - contact >= options_.election_timeout_min) BecomeFollower(term(), ReplicaId());",
     "(void)contact;"),
    ("a lease counts from the answer", "raft/core/core_leader.cc",
     "m.sent_at + LeaseFor(m.promise)", "now_ + LeaseFor(m.promise)"),
    ("failover: a short promise gives a whole lease", "raft/core/core_leader.cc",
     "LeaseFor(m.promise)", "options_.lease_duration"),
    ("failover: a refused connection ends the promise", "raft/core/core_failover.cc",
     "  early_election_ = {term(),", "  promised_until_ = now_;\n  early_election_ = {term(),"),
    ("follower read: joins a request that is in flight", "raft/core/follower_reads.cc",
     "    if (batch.round > round) break;\n", "    (void)round;\n"),
    ("follower read: a leader without a lease gives the index", "raft/core/core_read.cc",
     "!options_.follower_reads || !HoldsLease(now_)", "!KnowsCommitted()"),
    ("read lease: the leader commits without the holders", "raft/core/core_leader.cc",
     "  if (!granted_read_leases_.empty()) return;\n", ""),
    ("read lease: survives a new entry", "raft/core/core_read_lease.cc",
     " && log_.last_index() == held_read_lease_.index", ""),
    ("read lease: used before its index is applied", "raft/core/core_read_lease.cc",
     "applied_ == held_read_lease_.index", "true"),
    ("read lease: counts from the response", "raft/core/core_read_lease.cc", "*requested_at + ", "now_ + "),
    ("read lease: no margin for clock drift", "raft/core/core_read_lease.cc", "LeaseFor(reply.promise)", "reply.promise"),
    ("read lease: outlasts the leader's lease", "raft/core/core_read_lease.cc", " || !HoldsLease(now_ + length)", ""),
    ("read lease: a leader that steps down votes at once", "raft/core/core_read_lease.cc",
     "promised_until_ = std::max(promised_until_, end);", ""),
    ("read lease: a transfer does not wait for the holders", "raft/core/core_election.cc",
     "  if (!granted_read_leases_.empty()) return;\n", ""),
    ("a lease outlives its time", "raft/core/core_read.cc",
     "return now < end;", "return now < end + 3 * options_.lease_duration;"),
    ("a lease survives TimeoutNow", "raft/core/core_election.cc",
     "lease_forfeited_until_ = now_ + 4 * options_.election_timeout_min + options_.lease_duration;", ""),
    ("a lease comes back while TimeoutNow may arrive", "raft/core/core_election.cc",
     "lease_forfeited_until_ = now_ + 4 * options_.election_timeout_min + options_.lease_duration;",
     "lease_forfeited_until_ = now_ + options_.election_timeout_min / 4;"),
    ("TimeoutNow of long ago is obeyed", "raft/core/core_election.cc",
     "if (late || m.follower_life != life_) return;", "(void)late;"),
    ("a transfer's votes count for ever", "raft/core/core_election.cc",
     "if (now_ >= votes_count_until_) return;", ""),
    ("a read index is confirmed by nobody", "raft/core/core_read.cc",
     "if (id == id_) return round_;", "if (id == id_ || id) return round_;"),
    ("a new leader trusts its lease before its term's first commit", "raft/core/core_read.cc",
     "if (!KnowsCommitted() || now < lease_forfeited_until_) return false;",
     "if (role_ != Role::kLeader || now < lease_forfeited_until_) return false;"),
    ("a snapshot drops entries that were acknowledged", "raft/core/core.cc",
     "  if (log_.Matches(meta.index, meta.term)) {\n    // The log holds it all",
     "  if (false) {\n    // The log holds it all"),
    ("a snapshot's position is off by one", "raft/core/core.cc",
     "log_.Reset(meta.index, meta.term);", "log_.Reset(meta.index + 1, meta.term);"),
    ("the log forgets the term it begins behind", "raft/core/log.cc",
     "start_ = index;\n  start_term_ = term;", "start_ = index;"),
    ("a replica without its state campaigns", "raft/core/core_election.cc",
     "if (removed_ || NeedsState() || NeedsRepair()) return false;", "if (removed_ || NeedsRepair()) return false;"),
    ("configurations stay when their entries are replaced", "raft/core/core_membership.cc",
     "while (configurations_.size() > 1 && configurations_.back().index >= index) {",
     "while (false) {"),
    ("a proposal is carried into a later term",
     ["raft/host/replica/applier.cc", "raft/host/replica/applier.cc", "raft/host/replica.cc"],
     "next->Is(*entry);", "next->index == entry->index;", "pending.Is(*entry)", "pending.index == entry->index",
     "    applier_.FailProposals();\n    catch_up_.OnLeadershipLost();", "    catch_up_.OnLeadershipLost();"),
    ("a read does not wait until its index is applied", "raft/host/replica/pending_reads.cc",
     "if (replica_.core->applied_index() >= item.ticket.index) {", "if (true) {"),
    ("the log is cut past what is flushed", "raft/host/replica/truncator.cc",
     "durable = replica_.state_machine->DurableIndex();", "durable = log.last_index();"),
    ("a duplicate is not recognised after a restart", "server/group/replica/replica_state.cc",
     "writers.Restart(meta.clock);", "writers.Restart(Timestamp());"),
    ("a duplicate is not recognised after a snapshot", "server/group/replica/replica_state.cc",
     "writers.Restart(meta.clock);", ""),
    ("duplicates are never looked up", "server/group/apply/executor.cc",
     "if (writers_->IsNew(command.writer, command.token)) return std::nullopt;", "return std::nullopt;"),
    ("a retry that changes nothing leaves no outcome", "server/group/apply/executor.cc",
     "if (!has_primary && (!planned.empty() || outcome.writes || command.attempt > 1)) {",
     "if (!has_primary && (!planned.empty() || outcome.writes)) {"),
    ("a read does not wait for a write over several groups", "server/group/state/transaction_table.cc",
     "if (locks_.empty()) return false;", "return false;"),
    ("a write does not wait for one over several groups", "server/group/apply/executor.cc",
     "if (transactions.parts().empty()) return absl::OkStatus();", "return absl::OkStatus();"),
    ("the log is truncated beyond rows that are not ingested", "server/group/state/group_meta.cc",
     "return std::min(*applied, ids.begin()->first - 1);", "return applied;"),
    ("a start does not restore the buffered rows of a move", "server/group/handlers/import_buffer.cc",
     "{index, std::move(command->step->rows)}", '{index, ""}'),
    ("a move forgets locks", "server/group/handlers/shard_handler.cc",
     "if (freezes && replica_.meta.transactions.Holds(shard->range)) {", "if (false) {"),
    ("a lock is not on disk", "server/group/apply/executor_transaction.cc",
     "meta_->StorePrepared(step.run, *batch_, group_);\n  result.answer", "result.answer"),
    ("a decision is not on disk", "server/group/apply/executor_transaction.cc",
     "meta_->StoreDecision(step.run, *batch_, group_);", ""),
    ("a write over several groups is applied again when it is sent again", "server/group/apply/executor_transaction.cc",
     "if (duplicate->has_value()) return Whole(", "if (false) return Whole("),
    ("a decision is forgotten before all groups know it", "server/request/txn/transactions.cc",
     "if (!answer.ok() || --*left != 0 || !committed) return;",
     "if (--*left != 0 || !committed) return;"),
    ("a compaction drops the last tombstone above older versions", "server/storage/mvcc/gc_filter.cc",
     "return sees_all_levels_ && ", "return "),
    ("the sweep does not look for older versions", "server/storage/mvcc/sweeper.cc",
     "if (!it.Valid() || !IsVersionOf(prefix, it.key())) return dead;",
     "if (dead || !it.Valid() || !IsVersionOf(prefix, it.key())) return dead;"),
    ("entries in one batch do not see each other", "server/group/applier.cc",
     "if (replica_.unwritten && handler.Reads(*command) &&", "if (false && handler.Reads(*command) &&"),
    ("a key that a lock's end writes counts as untouched", "server/group/handlers/transaction_handler.cc",
     "replica_.touched.Add(write.ordered ? CompleteOrderedKey(write.key, step.at) : write.key);", "(void)write;"),
    ("a write over several groups counts as old before it is there", "server/group/handlers/transaction_handler.cc",
     "replica_.applied_times.NoteLate(step.at);", ""),
    ("an older version than the newest counts as unchanged", "server/group/group_reads.cc",
     "if ((*newest)->timestamp > at) return Duration::zero();", ""),
    ("a write does not tell the row cache", "server/group/apply/executor.cc",
     "rows_->Replace(key, timestamp, encoded, caches);", "(void)caches;"),
    ("a watch is told before a write over several groups is whole", "server/group/state/group_meta.h",
     "{clock, outputs.SettledUpto(range), transactions.SettledUpto(range),",
     "{clock, outputs.SettledUpto(range),"),
    ("a watch is told before a job's output is whole", "server/group/state/group_meta.h",
     "{clock, outputs.SettledUpto(range), transactions.SettledUpto(range),",
     "{clock, transactions.SettledUpto(range),"),
    ("a watch skips what a shard brought along", "server/group/handlers/shard_handler.cc",
     "replica_.recent.changes().Skip(timestamp);", ""),
    ("a watch skips what a job's output was", "server/group/handlers/output_rows_before_v15.cc",
     "if (!resolved.empty()) replica.recent.changes().Skip(record.at);", ""),
    ("a watch skips what was before a leader's start", "server/group/replica/replica_state.cc",
     "writers.Restart(meta.clock);\n  recent.changes().Restart(meta.clock);", "writers.Restart(meta.clock);"),
    ("a watch is told of a shard that is another group's", "server/request/watch/change_poll.cc",
     "if (here.meta().shards.Serving(point.key) == nullptr) return true;", ""),
    ("a decision of an earlier leader still counts", "server/group/apply/executor_transaction.cc",
     "step.term != term || ", ""),
    ("a write over several groups counts from before its locks", "server/request/txn/transactions.cc",
     "  command.timestamp = run->vote.prepared + 1;\n", "",
     "  step.others = run->vote;\n", "  step.others = run->vote;\n  step.others.prepared = Timestamp();\n"),
    ("a locked key counts as untouched", "server/group/group_reads.cc",
     "replica_.meta.outputs.locks() || replica_.meta.transactions.IsLocked(user_key)", "replica_.meta.outputs.locks()"),
    ("a watch goes on where its history is forgotten", "server/request/watch/change_polls.cc",
     "if (poll->from.resolved() < std::min(here->meta().floor, here->changes().since())) {", "if (false) {",
     "  if (poll->from.resolved() < here->meta().floor) {", "  if (false) {"),
    ("a search of history keeps its turn", "server/request/watch/change_polls.cc", "  --steps_;\n", ""),
    ("a former leader keeps leases alive", "server/request/lease/lease_answers.cc",
     "  here->reads().Prepare({}, [", "  if (loaded_) return then();\n  here->reads().Prepare({}, ["),
    ("a former leader ends leases", "server/request/dispatcher.cc",
     "  bool lasts = !request->office ||", "  bool lasts = true || !request->office ||"),
    ("a lease ends while a key is put with it", "server/request/lease/lease_ending.cc",
     "set_since(attached.read_at)", "set_since(~uint64_t{0} >> 1)"),
    ("a new leader gives leases half their time", "server/request/lease/lease_keeper.cc",
     "terms_.Begin(id, ttl_ms, loop_->Now());", "terms_.Begin(id, ttl_ms / 2, loop_->Now());"),
    ("a late copy of a request brings a lease back", "server/request/lease/lease_ending.cc",
     "ended->set_key(EndedKey(lease_));", "ended->set_key(OwnKeysStart() + 'x');"),
    ("a key is put with a lease that has ended", "server/request/lease/attach.cc",
     "there->set_absent(false);", "there->set_key(LeaseKey(id) + 'x');\n    there->set_absent(true);"),
    ("a condition on a range looks at one group alone", "server/request/txn/write_parts.cc",
     "part->ranges.push_back(std::move(range));", "part->ranges.push_back(std::move(range));\n      break;"),
    ("a range that a condition is on is not locked", "server/group/state/transaction_table.cc",
     "return locks_.contains(key) ||", "return locks_.contains(key) || false &&"),
    ("a read in the past fills the row cache", "server/storage/mvcc/cached_get.cc",
     "if (checked && newest) rows", "if (checked) rows"),
    ("a wiped state keeps the row cache", "server/group/replica/replica_state.cc",
     "ClearCaches() {\n  row_cache.Clear();", "ClearCaches() {"),
    ("a value that is not the one written is read all the same", "server/storage/mvcc/mvcc_reader.cc",
     "if (v.kind != VersionKind::kValue || ValueChecksum(user_key, v.value) == v.crc32c) {", "if (true) {"),
    ("a damaged state is not reported by who applies", "server/group/replica/replica_state.cc",
     "  rebuilder->Report(status, Duration::zero(),", "  if (false) rebuilder->Report(status, Duration::zero(),"),
    ("a damaged log ends where the damage begins", "raft/log/log_recovery.cc",
     "  place(index) = Damaged(index, term);",
     "  log.entries.resize(0);\n  log.hard_state.commit = record.start.index;\n  return log;\n  place(index) = Damaged(index, term);"),
    ("a replica that repairs its log votes and campaigns", "raft/core/core_election.cc",
     "  if (NeedsRepair()) free = false;\n", "",
     "if (removed_ || NeedsState() || NeedsRepair()) return false;", "if (removed_ || NeedsState()) return false;"),
    ("what can be read before damage is trusted", "raft/log/log_recovery.cc",
     "for (Index i = record.start.index + 1; i < index; ++i) place(i) = Damaged(i, Term());",
     "for (Index i = record.start.index + 1; i < index; ++i) {\n    auto it = found.entries.find(i);\n"
     "    place(i) = it == found.entries.end() ? Damaged(i, Term()) : it->second.entry;\n  }"),
    ("anybody's log replaces what is in doubt", "raft/core/core_repair.cc",
     "if (m.from != leader_ || m.term != term() || m.entries.empty()) return;", "if (m.entries.empty()) return;",
     "if (IsLeader()) FillReplacement(m, &reply);", "FillReplacement(m, &reply);"),
    ("a replacement is taken before it is whole", "raft/core/core_repair.cc",
     "if (replacement_.back()->index >= replacement_end_) return ReplaceLog();", "return ReplaceLog();"),
    ("no pre-vote", "raft/core/core.cc",
     "StartElection(/*pre_vote=*/true, /*transfer=*/false);", "StartElection(/*pre_vote=*/false, /*transfer=*/false);"),
    ("a lease is not confirmed after reading", "raft/host/replica/pending_reads.cc",
     "return replica_.core->term() == ticket.term && replica_.core->HoldsLease(replica_.loop->Now());", "return true;"),
    ("a retry is sent as a new write", "client/lib/session/session.cc",
     "if (call.attempt == 1) {\n      writer->set_client_id", "if (true) {\n      writer->set_client_id"),
    ("a shard that arrives is served before it is whole", "server/group/state/shard_table.cc",
     "return shard != nullptr && shard->state == ShardState::kServing ? shard : nullptr;",
     "return shard != nullptr && shard->state != ShardState::kFrozen ? shard : nullptr;"),
    ("a shard that leaves is served on", "server/group/state/shard_table.cc",
     "return shard != nullptr && shard->state == ShardState::kServing ? shard : nullptr;",
     "return shard != nullptr && shard->state != ShardState::kImporting ? shard : nullptr;"),
    ("who owns a key is asked when proposed, not when applied", "server/group/apply/executor.cc",
     "for (const Operation& op : command.operations) status.Update(check(op.key));", ""),
    ("a move forgets who wrote", "server/group/maintenance/shard_export.cc",
     "AppendRow(&key_rows_, {key, timestamp, EncodePortable(version, request_.expiring_ms)});",
     "{\n      storage::Version nobodys = version;\n      nobodys.writer = {};\n"
     "      AppendRow(&key_rows_, {key, timestamp, EncodePortable(nobodys, request_.expiring_ms)});\n    }"),
    ("whoever wrote to an arrived shard is taken for new", "server/group/handlers/shard_handler.cc",
     "replica_.writers.Restart(timestamp);", ""),
    ("the history of a shard that leaves is not pinned", "server/group/state/shard_table.cc",
     "if (exported) pin = std::min(pin, shard.copied);", "(void)exported;"),
    ("a round leaves out its last moment", "server/group/maintenance/shard_export.cc",
     "if (timestamp > request_.after && timestamp <= out_->upto)",
     "if (timestamp > request_.after && timestamp < out_->upto)"),
    ("a replica gives what it does not have yet", "server/group/handlers/shard_handler.cc",
     "!moves || request.upto > replica_.meta.clock) {", "!moves) {"),
    ("the source drops a shard before the target has it", "shardctrler/driver/driver.cc",
     "Timestamp safe_point = frozen.safe_point;",
     "Timestamp safe_point = frozen.safe_point;\n    ShardStep drop = StepOf(id, o, StepKind::kDrop);\n"
     "    drop.epoch = o.epoch + 1;\n    port_->Step(o.group, drop, [](const auto&) {});"),
    ("a merged shard keeps its epoch", "server/group/state/shard_steps.cc",
     "left.epoch = std::max(left.epoch, right->epoch) + 1;",
     "left.epoch = std::max(left.epoch, right->epoch);"),
    ("a change of replicas that was given up goes on", "server/cluster/replicas/replica_change.cc",
     "if (group_->meta().fence >= change_.operation) {", "if (!change_.operation) {"),
    ("a move is published before the target serves", "shardctrler/driver/driver.cc",
     "Step(id, o.to, complete, [this, id](const StepAnswer&) {\n                    KVD_FAULT_POINT(kCompleted);\n"
     "                    Advance(id, Phase::kPublished);\n                  });",
     "port_->Step(o.to, complete, [](const auto&) {});\n                  Advance(id, Phase::kPublished);"),
    ("a report that came late is believed for good", "server/controller/cluster/controller_reports.cc",
     "if (report.follows() != 0 && report.follows() != heard->report) return false;", ""),
    ("a read does not wait for an output that is being published", "server/group/state/output_table.cc",
     "return lock != nullptr && lock->phase == OutputPhase::kPrepared && at >= lock->prepared;", "return false;",
     "return record.phase == OutputPhase::kPrepared && at >= record.prepared && Has(record, range);", "return false;"),
    ("an output counts where the clock is not above it yet", "server/group/state/output_steps.cc",
     "step.at >= record.prepared && now > step.at;", "step.at >= record.prepared;",
     "record.at = step.at;", "record.at = std::min(step.at, now);"),
    ("a read that has waited is as of when it began", "server/request/dispatch/read_path.cc",
     "route.here->HurryResolves();\n    waiting_.Hold(request, status);",
     "auto* read = request->item.has_get() ? "
     "request->item.mutable_get()->mutable_read()\n                 : request->item.has_scan() ? "
     "request->item.mutable_scan()->mutable_read()\n                 : "
     "request->item.mutable_multi_get()->mutable_read();\n    read->set_consistency(v1::ReadOptions::SNAPSHOT);\n"
     "    read->set_timestamp(point->at.value());\n    waiting_.Hold(request, status);"),
    ("what an output replaces gets no tombstone", "server/group/handlers/output_rows_before_v15.cc",
     "bool replaced = timestamp != record.at;", "bool replaced = timestamp != record.at;\n    if (replaced) return true;"),
    ("what is staged survives a move", "server/group/handlers/shard_handler.cc",
     "if (moved) outputs_->Store(replica_.meta.outputs.Moved(effect->shard->range), batch);", "(void)moved;"),
    ("a shard leaves while an output is published in it", "server/group/handlers/shard_handler.cc",
     "if (lock == nullptr) return absl::OkStatus();", "return absl::OkStatus();"),
    ("a shard is copied beyond what is settled in it", "server/group/handlers/shard_handler.cc",
     "std::min(replica_.meta.outputs.SettledUpto(shard->range),", "std::min(kTimestampMax,"),
    ("writes go on where an output is published", "server/group/apply/executor.cc",
     "if (!status.ok() || !meta_->outputs.locks()) return status;", "return status;"),
    ("an output that counts leaves the row cache as it was", "server/group/handlers/output_handler.cc",
     "    replica_.row_cache.Clear();\n", ""),
    ("a late step undoes what was prepared since", "server/group/state/output_steps.cc",
     "if (step.round < record.round)", "if (false)",
     "step.round == known->round", "step.round == known->round && known->phase == OutputPhase::kStaging"),
    ("staged rows that count already are not read", "server/group/state/output_table.cc",
     "overlay_ = storage::StagedOverlay(std::move(outputs));", "overlay_ = {};"),
    ("a second output of a task takes the first one's place", "mapreduce/coordinator/state/machine_tasks.cc",
     "if (task.available) {\n    return absl::AlreadyExistsError(", "if (false) {\n    return absl::AlreadyExistsError("),
    ("attempts of a task whose output was lost are not over", "mapreduce/coordinator/state/machine_tasks.cc",
     "task.over_upto = attempt.number;", ""),
    ("counters of a lost output are counted too", "mapreduce/coordinator/state/machine_tasks.cc",
     "task.output = command.output;",
     "task.output = command.output;\n  if (known.output) AddCounters(known.output->counters, &task.output->counters);"),
    ("a bad record is counted each time that it is met", "mapreduce/coordinator/state/machine_tasks.cc",
     "if (known || task.available) return absl::OkStatus();\n  if (!AddSkipped",
     "if (task.available) return absl::OkStatus();\n  if (!AddSkipped"),
    ("a job's pin ends before the job", "mapreduce/coordinator/state/state.cc",
     "if (job.pin && reads)", "if (job.pin && reads && !entry.OutputsAvailable())"),
    ("safe points do not ask for pins", "mapreduce/coordinator/state/machine.cc",
     "std::min({command.at, state_.LowestPin(), context.now})", "std::min({command.at, context.now})"),
    ("a job's input is as of the controller's clock, though groups may be ahead", "mapreduce/coordinator/state/machine.cc",
     "job.pin = std::max(context.now, command.at);", "job.pin = context.now;"),
    ("a job submitted again is another one", "mapreduce/coordinator/state/machine.cc",
     "if (result->job) return absl::OkStatus();", ""),
    ("a new coordinator assigns at once", "mapreduce/coordinator/leader_context.h",
     "return at < began + options.lease &&", "return at < began &&"),
    ("a store that reaches no coordinator runs on", "mapreduce/coordinator/agent.cc",
     "if (running_.empty() || now < renewed_at_ + options_.lease) return;", "(void)now;\n  return;"),
    ("attempts are not told which records to skip", "mapreduce/coordinator/task_assigner.cc",
     "for (const BadRecord& bad : known.skipped) a.skip.push_back(bad.key);", ""),
    ("a sample that meets a bad record has nothing skipped", "mapreduce/coordinator/attempt_reports.cc",
     "if (command.task.phase == Phase::kSample) command.task.phase = Phase::kMap;", ""),
    ("files of a job that runs are dropped", "mapreduce/coordinator/coordinator.cc",
     "if (entry != nullptr && !IsOver(entry->job.state) && !rests) continue;\n    Drop", "Drop"),
    ("what was staged for nothing stays", "mapreduce/coordinator/job_driver.cc",
     "leader_.port->Sweep({id, entry.job.run_submitted()}, *entry.spec, published,\n                      steps_->Then<Nothing>(id, [this, id](const Nothing&) { SweepTasks(id); }));",
     "(void)published;\n  SweepTasks(id);"),
    ("progress falls when an attempt ends", "mapreduce/coordinator/job_progress.cc",
     "mark = std::max(mark, status.bytes_done);", "mark = status.bytes_done;"),
    ("a new coordinator forgets what was told of progress", "mapreduce/coordinator/job_progress.cc",
     "known = std::max(known, mark.bytes);", "(void)known;"),
    ("a read is answered though the disk has not given all of it", "server/request/dispatch/read_path.cc",
     "if (!whole) return waiting_.AwaitDisk(request, route);", "(void)whole;",
     "served = attempt.whole() && status.ok();", "served = status.ok();"),
    ("the row cache learns from a read that lacks versions", "server/storage/mvcc/cached_get.cc",
     "if (Attempt::HasMissed() || !found.ok())", "if (!found.ok())"),
    ("a scan that lacks versions takes ranges for empty", "server/request/dispatch/scan_page.cc",
     "|| !learns_ || Attempt::HasMissed()) return;", "|| !learns_) return;"),
    ("an entry is applied before its values are there", "server/group/applier.cc",
     "if (Attempt::HasMissed()) return absl::OkStatus();", "",
     "if (!attempt.whole()) {", "if (false) {"),
    ("a write that lacks values tells the row cache", "server/group/apply/executor_write.cc",
     "if (Attempt::HasMissed()) return std::move(plan.result);", ""),
    ("batched: half an entry is written", "server/group/applier_batched.cc",
     "NoteApplied(*item.entry);", "NoteApplied(*item.entry);\n  half = batch.get();",
     "namespace kvd::shard {", "namespace kvd::shard {\nstatic thread_local storage::WriteBatch* half;",
     "    if (position > 0) KVD_FAULT_POINT(kBetweenWrites);",
     "    if (position == 1) {\n      replica_.meta.StoreApplied(*half, replica_.group);\n"
     "      (void)replica_.engine->Write(*half);\n    }\n"
     "    if (position > 0) KVD_FAULT_POINT(kBetweenWrites);"),
    ("batched: writes of one key share an entry", "server/group/entry_batcher.cc",
     "fits && !keys_.MayHaveKeyOf(command)", "fits"),
    ("batched: an entry is applied before its values are there", "server/group/applier_batched.cc",
     "one.complete = read.ok() && !Attempt::HasMissed();", "one.complete = true;"),
    ("keys that end are passed over while they are read", "server/group/handlers/expiry_handler.cc",
     "if (Attempt::HasMissed()) {\n    replica_.meta.expiring", "if (false) {\n    replica_.meta.expiring"),
    ("an output leaves out the rows that are being read",
     ("server/group/handlers/output_handler.cc", "server/group/handlers/output_rows_before_v15.cc"),
     "if (Attempt::HasMissed()) {", "if (false) {",
     "  if (Attempt::HasMissed()) return absl::OkStatus();\n", ""),
    ("a get that waited for the disk is answered by who had the key before",
     ("server/request/dispatcher.cc", "server/request/dispatch/read_path.cc",
      *["server/request/dispatch/replica_reads.cc"] * 2),
     "request->pieces != nullptr ? waiting_", "false ? waiting_",
     "  if (!whole) return waiting_",
     "  auto again = [this, request, route, first = shard::ReadPoint{route.here->meta().clock, {}}] {\n"
     "    Read(request, route, first);\n  };\n"
     "  if (!whole && request->item.has_get())\n"
     "    return route.here->disk().Fetch(request->pieces, context_.lifetime.Bind(again));\n"
     "  if (!whole) return waiting_",
     "  if (shard == nullptr) return Elsewhere(key);\n"
     "  if (route.here->MustWait(key, at)) return Undecided(route, key);\n  auto found",
     "  if (shard == nullptr && !Attempt::IsAgain()) return Elsewhere(key);\n"
     "  if (route.here->MustWait(key, at)) return Undecided(route, key);\n  auto found",
     "!item.get().header().unsampled())", "!item.get().header().unsampled() && shard != nullptr)"),
    ("rows fetched from disk for the store's loop are handled on the group's", "server/node/group_requests.cc",
     "ComesHome<>(node_.host->LoopOf(group.group()), std::move(fetched))", "std::move(fetched)"),
    ("a condition goes by a value that was fetched before others changed it", "server/group/apply/executor.cc",
     "auto found = Get(condition.key, at);",
     "auto fetched = Timestamp(at.value() - (Attempt::IsAgain() ? uint64_t{50} << kTimestampCounterBits : 0));\n"
     "  auto found = Get(condition.key, fetched);"),
    ("the sweep goes by what it has read so far", "server/storage/mvcc/sweeper.cc",
     "  if (Attempt::HasMissed()) return 0;\n", ""),
    ("bulk: a range tombstone is lost in a move", "server/group/handlers/shard_handler.cc",
     "<RecentFilesView>(replica_.engine->Snapshot(),",
     "<RecentFilesView>(replica_.engine->base().Snapshot(),"),
    ("bulk: a file is ingested twice", "server/group/layer_maintenance.cc",
     "  (void)Complete(ingested.id, ingested.range, *replica_.engine->NewBatch());\n", ""),
    ("bulk: an import is published in one group only", "server/controller/bulk/change_driver.cc",
     "  SendAll(OutputStepKind::kCommit, record().parts(), note,",
     "  *refused = record().parts();\n"
     "  SendAll(OutputStepKind::kCommit, {refused->begin(), refused->begin() + 1}, note,"),
    ("bulk: a validation misses a range delete", "server/group/range_reader.cc",
     "ScanChanges(*replica_.engine, replica_.group, {read->resume,",
     "ScanChanges(replica_.engine->base(), replica_.group, {read->resume,"),
    ("backup: a schedule does not pin its history", "server/controller/backup/schedule_role.cc",
     "  return lowest;", "  return kTimestampMax;"),
    ("backup: a replica is read before its clock has the timestamp", "server/backup/agent/local_replicas.cc",
     "meta.SettledUpto(served)", "std::min(meta.outputs.SettledUpto(served), meta.transactions.SettledUpto(served))"),
    ("backup: a prepared transaction is not awaited", "server/backup/agent/local_replicas.cc",
     "meta.SettledUpto(served)", "std::min(meta.clock, meta.outputs.SettledUpto(served))"),
    ("backup: a prepared output is not awaited", "server/backup/agent/local_replicas.cc",
     "meta.SettledUpto(served)", "std::min(meta.clock, meta.transactions.SettledUpto(served))"),
    ("backup: the versions of a key are saved newest first", "server/backup/agent/view_reader.cc",
     "for (size_t i = version_ends_.size() - 1; i > 0; --i)", "for (size_t i = 1; i < version_ends_.size(); ++i)"),
    ("backup: retention goes by a chain's first backup", "server/backup/agent/target_task.cc",
     "    if (!recent->empty()) continue;\n", ""),
]

# Mutants in the same form, by the test that must detect them.
TESTED_MUTANTS = {
    **SCENARIO_MUTANTS,
    "layers_test": [
        ("layers: a range tombstone sees hidden versions", "server/storage/layers/layered_view.cc",
         "sources[0] = NewHidingIterator(base.NewIterator(options), hidden);",
         "sources[0] = base.NewIterator(options);",
         "return OpenSegment(base, *layers, hidden, segment);",
         "return NewHidingIterator(OpenSegment(base, *layers, hidden, segment), hidden);"),
        ("layers: a range tombstone deletes the rows of its own change", "server/storage/layers/tombstone_iterator.cc",
         "std::upper_bound(tombstones.begin(),", "std::lower_bound(tombstones.begin(),"),
        ("layers: a scan skips the rows that replace a range", "server/storage/layers/layered_view.cc",
         "above = *std::prev(later) - 1;", "above = *std::prev(later);"),
        ("layers: a row that was ingested before a crash is read twice", "server/storage/layers/merged_iterator.cc",
         "if (shadowed) source->Next();", "(void)shadowed;"),
        ("layers: a layer ends with its first file", "server/storage/layers/layer_file.cc",
         'KeyRange{"", std::string(it_->Valid() ? it_->user_key() : "")}', "KeyRange()"),
        ("layers: a compaction drops a tombstone above a layer", "server/storage/layers/layered_engine.cc",
         "  batch.Put(LayerPinKey(group_), pin);\n", ""),
    ],
    "sql_differential_test": [
        ("sql: a narrowed scan omits the key at its upper bound", "mapreduce/sql/planner/key_range.cc",
         "range.end = (outcomes & kEqual) != 0 ? after : bound;", "range.end = bound;"),
        ("sql: a partial sort keeps no rows for OFFSET", "mapreduce/sql/planner/stage_builder_sorts.cc",
         "std::min(ordering.offset + ordering.limit, kNoLimit)", "ordering.limit"),
    ],
    "sql_golden_test": [
        ("sql: a sum does not rescale its earlier terms", "mapreduce/sql/executor/aggregate/accumulators.cc",
         "Rescale(&sum, scale - state->scale) && ", ""),
    ],
    "sql_skew_test": [
        ("sql: a join reads only the first part of its spilled rows", "mapreduce/sql/executor/merge_join.cc",
         "more && status.ok();)", "more && status.ok(); more = false)"),
        ("sql: EXISTS ignores a condition beside its keys", "mapreduce/sql/executor/join_matcher.h",
         "join_.kind == JoinKind::kMark && !condition_;", "join_.kind == JoinKind::kMark;"),
    ],
    "backup_test": [
        ("restore: a time between two backups selects the earlier one", "proto/archive/catalog.cc",
         "std::find_if(chain.begin(), chain.end(), reaches) + 1",
         "std::find_if(chain.begin() + 1, chain.end(), [at](const Link& link) { return link.timestamp > at; })"),
        ("restore: a chain may lack a backup in its middle", "proto/archive/catalog.cc",
         " || previous->timestamp != link.manifest.after()", ""),
        ("restore: a key loses its lease", "client/tools/backup/leases/kvd_leases.cc",
         "PutWithLease(key.key, key.value, leases_[index].id, ", "Put(key.key, key.value, "),
        ("restore: a key loses its TTL", "client/tools/backup/restore.cc",
         "MillisOf(Timestamp(row.version().expires_at())), latest_ms", "uint64_t{0}, latest_ms"),
    ],
    "partial_restore_test": [
        ("restore: the holder of a lock is restored without its counter", "client/tools/backup/narrow_chain.cc",
         "    ranges.push_back({counter, counter + '\\0'});\n", ""),
    ],
}


def run(words, **options):
    return subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **options)


def copy_tree():
    source = SCRATCH / "src"
    files = run(["git", "ls-files", "-co", "--exclude-standard"], cwd=ROOT).stdout.split("\n")
    for name in filter(None, files):
        to = source / name
        if not (ROOT / name).is_file():
            continue
        to.parent.mkdir(parents=True, exist_ok=True)
        if not to.exists() or to.read_bytes() != (ROOT / name).read_bytes():
            shutil.copy(ROOT / name, to)
    return source


def build(source, chosen):
    # With the preset and the relative paths of tests/run.sh, the compiler cache has all unchanged units.
    directory = source / ".build" / "tests"
    if not (directory / "build.ninja").exists():
        run(["cmake", "--preset", "tests"], cwd=source, check=True)
    targets = {target for by in chosen for target in (TARGETS | TESTS)[by].split()}
    return run(["cmake", "--build", directory, "--target", *sorted(targets)]), directory


def failing_seed(output):
    found = re.search(r"seed (\d+) failed", output)
    return int(found.group(1)) if found else None


def simulators(directory, core_seeds, seeds, chosen, divisor=1):
    """Name, command and number of seeds of each that is chosen. A simulator gets its seeds divided by `divisor`."""
    recipe_seeds = min(seeds, RECIPE_SEEDS_MAX)
    core_seeds, seeds = max(core_seeds // divisor, 1), max(seeds // divisor, 1)
    found = [("transfers", [directory / "tests/raft/raft_tests", "transfer_test.cc", "--gtest_brief=1"], 1),
             ("failover", [directory / "tests/raft/raft_tests", "failover_test.cc", "--gtest_brief=1"], 1),
             ("read-leases", [directory / "tests/raft/raft_tests", "read_lease_test.cc", "--gtest_brief=1"], 1),
             ("groups", [directory / "tests/server/server_tests", "server/group/", "--gtest_brief=1"], 1),
             ("outputs", [directory / "tests/sim/sim_tests", "output_scenario_test.cc", "--gtest_brief=1"], 1),
             ("disks", [directory / "tests/sim/sim_tests", "slow_disk_scenario_test.cc", "--gtest_brief=1"], 1),
             ("leases", [directory / "tests/sim/sim_tests", "lease_scenario_test.cc", "--gtest_brief=1"], 1),
             ("transactions", [directory / "tests/sim/sim_tests", "transaction_scenario_test.cc", "--gtest_brief=1"], 1),
             ("watches", [directory / "tests/sim/sim_tests", "watch_scenario_test.cc", "--gtest_brief=1"], 1),
             ("schedules", [directory / "tests/sim/sim_tests", "schedule_scenario_test.cc", "--gtest_brief=1"], 1),
             ("cores", [directory / "tests/raft/core_chaos", "--seeds", str(core_seeds)], core_seeds),
             ("scenarios", [directory / "tests/sim/sim_tests", "scenario_test.cc", "--gtest_brief=1"], 1),
             ("jobs", [directory / "tests/mapreduce/coordinator/jobs_soak", "--stop", "--seeds", str(seeds)], seeds),
             ("cluster", [directory / "tests/sim/soak", "--stop", "--seeds", str(seeds)], seeds),
             ("backups", [directory / "tests/sim/world_soak", "--backups", "--stop", "--seeds", str(seeds)], seeds),
             ("bulk", [directory / "tests/sim/world_soak", "--bulk", "--stop", "--seeds", str(seeds)], seeds),
             ("upgrade", [directory / "tests/sim/world_soak", "--upgrade", "--stop", "--seeds", str(seeds)], seeds),
             ("world", [directory / "tests/sim/world_soak", "--stop", "--seeds", str(seeds)], seeds),
             ("standby", ["env", "KVD_SMALL_BUDGETS=1", directory / "tests/sim/standby_soak", "--stop", "--seeds", str(seeds)],
              seeds),
             ("all-scenarios", [directory / "tests/sim/sim_tests", "sim/scenarios/", "--gtest_brief=1", "--gtest_fail_fast"], 1)]
    ctest = ["env", f"KVD_RECIPE_SEEDS={recipe_seeds}", "ctest", "--test-dir", directory]
    found += [(test, [*ctest, "--no-tests=error", "--output-on-failure", "-R", f"^{test}$"], 1)
              for test in TESTS]
    return [simulator for simulator in found if simulator[0] in chosen]


def control(directory, seeds, core_seeds, chosen):
    """Runs the first round on the unchanged tree, and exits if it fails. Keeps the simulators for `confirm`. Returns the
    seconds that a seed takes, by simulator."""
    took = {}
    for by, command, count in simulators(directory, core_seeds, seeds, chosen, ROUND_DIVISORS[0]):
        start = time.monotonic()
        ran = run(command)
        if ran.returncode != 0:
            sys.exit(f"the tree as it is fails, so that no find would mean anything:\n{ran.stdout[-4000:]}")
        took[by] = (time.monotonic() - start) / count
        print(f"{'(none: the tree as it is)':62} {'clean':9} {count:>6}  {took[by] * count:.0f}  {by}", flush=True)
        if "--seeds" in command:
            shutil.copy(next(word for word in command if isinstance(word, pathlib.Path)), SCRATCH)
    return took


def confirm(command, seed):
    """Exits unless the unchanged simulator passes the seed at which a mutant's `command` has failed."""
    unchanged = [SCRATCH / word.name if isinstance(word, pathlib.Path) else word for word in command[:-1]]
    ran = run([*unchanged, "1", "--first", str(seed)])
    if ran.returncode != 0:
        sys.exit(f"the unchanged tree fails seed {seed} too:\n{ran.stdout[-4000:]}")


def hunt(name, source, directory, seeds, core_seeds, took, chosen):
    """Verdict ("found", "missed" or "hung"), by which simulator, and at which seed. Each simulator is built when its turn
    comes, because a mutant of a header would otherwise rebuild most of the tree for simulators that never run."""
    for divisor in ROUND_DIVISORS:
        for by, command, count in simulators(directory, core_seeds, seeds, chosen, divisor):
            has_seeds = "--seeds" in command
            if not has_seeds and divisor != ROUND_DIVISORS[0]:
                continue
            built, _ = build(source, [by])
            if built.returncode != 0:
                sys.exit(f"{name}: does not build\n{built.stdout}")
            try:
                ran = run(command, timeout=60 + SLOWDOWN_MAX * took[by] * count)
            except subprocess.TimeoutExpired:
                return "hung", by, None
            if by in TESTS and "***Timeout" in ran.stdout:
                return "hung", by, None
            seed = failing_seed(ran.stdout)
            if seed is not None and has_seeds:
                confirm(command, seed)
            # Runs of whole systems also fail for what never happened in them, which is no find.
            if seed is not None or (not (TARGETS | TESTS)[by].endswith("soak") and ran.returncode != 0):
                return "found", by, seed
    return "missed", "-", None


def mutate(source, name, files, replacements):
    """Maps each file of the mutant to its mutated text. Exits if the code to replace is not there."""
    olds, news = replacements[::2], replacements[1::2]
    mutated = {}
    for file, old, new in zip([files] * len(olds) if isinstance(files, str) else files, olds, news):
        text = mutated.get(source / file) or (source / file).read_text()
        if text.count(old) != 1:
            sys.exit(f"{name}: the code to replace is {text.count(old)} times in {file}")
        mutated[source / file] = text.replace(old, new)
    return mutated


def seeds_up_to(most):
    def parse(text):
        if not text.isdigit() or not 1 <= int(text) <= most:
            raise argparse.ArgumentTypeError(f"{text} is no number from 1 to {most}")
        return int(text)
    return parse


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="*", default=[], help="parts of names")
    parser.add_argument("--by", nargs="+", choices=[*TARGETS, *TESTS], default=[*TARGETS, *TESTS],
                        help="the simulators and tests to run; other mutants are left out")
    parser.add_argument("--quarter", type=int, choices=range(4), help="only every fourth mutant, from this one")
    parser.add_argument("--seeds", type=seeds_up_to(SEEDS_MAX), default=SEEDS_MAX,
                        help=f"of each kind of simulated cluster, at most {SEEDS_MAX}")
    parser.add_argument("--core-seeds", type=seeds_up_to(CORE_SEEDS_MAX), default=CORE_SEEDS_MAX,
                        help=f"of bare cores, at most {CORE_SEEDS_MAX}")
    parser.add_argument("--check", action="store_true", help="only whether all can be planted")
    return parser.parse_args()


def choose(only, by):
    """The selected mutants, each preceded by the simulators or the test that must detect it."""
    mutants = [([name for name in by if name in TARGETS and name != "standby"], *mutant) for mutant in MUTANTS]
    mutants += [(["standby"], *mutant) for mutant in STANDBY_MUTANTS if "standby" in by]
    mutants += [([test], *mutant) for test in TESTS if test in by for mutant in TESTED_MUTANTS[test]]
    return [m for m in mutants if m[0] and (not only or any(part in m[1] for part in only))]


def main():
    arguments = parse_arguments()
    chosen = choose(arguments.only, arguments.by)
    if arguments.quarter is not None:
        chosen = chosen[arguments.quarter::4]
    if not chosen:
        sys.exit(f"--only {' '.join(arguments.only)}: no mutant that --by selects has that in its name")
    if arguments.check:
        for _, name, file, *replacements in chosen:
            mutate(ROOT, name, file, replacements)
        return
    source = copy_tree()
    needed = {by for detectors, *_ in chosen for by in detectors}
    built, directory = build(source, needed)
    if built.returncode != 0:
        sys.exit(built.stdout)
    print(f"{'MUTANT':62} {'FOUND BY':9} {'SEEDS':>6}  SECONDS")
    took = control(directory, arguments.seeds, arguments.core_seeds, needed)
    holes = 0
    for detectors, name, file, *replacements in chosen:
        start = time.monotonic()
        mutated = mutate(source, name, file, replacements)
        originals = {path: path.read_text() for path in mutated}
        for path, text in mutated.items():
            path.write_text(ALLOW_WARNINGS + text)
        try:
            verdict, by, seed = hunt(name, source, directory, arguments.seeds, arguments.core_seeds, took, detectors)
        finally:
            for path, text in originals.items():
                path.write_text(text)
        holes += verdict == "missed" or (verdict == "hung" and name not in MAY_HANG)
        told = by if verdict == "found" else verdict
        print(f"{name:62} {told:9} {seed if seed is not None else '-':>6}  {time.monotonic() - start:.0f}", flush=True)
    print(f"{len(chosen)} mutants, {holes} not found")
    sys.exit(1 if holes else 0)


if __name__ == "__main__":
    main()
