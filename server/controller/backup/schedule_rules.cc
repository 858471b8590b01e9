#include "server/controller/backup/schedule_rules.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/archive/catalog.h"
#include "proto/archive/row_hash.h"
#include "proto/foundation/base/check.h"
#include "proto/types/cluster_identity.h"

namespace kvd::node {
namespace {

using internal::v1::ChainRecord;

// A defect that every verification finds must not cause one full backup after the other.
constexpr uint64_t kIntervalsAfterFailedVerification = 10;

void CutIntoParts(const ClusterFacts& facts, BackupParts* parts) {
  for (const KeyRange& range : facts.CutKeys()) {
    v1::KeyRange* keys = parts->Add()->mutable_keys();
    keys->set_start(range.start);
    keys->set_end(range.end);
  }
}

void BeginBackup(const ClusterFacts& facts, uint64_t timestamp, ChainRecord* chain) {
  KVD_CHECK(!chain->has_run());
  KVD_CHECK(timestamp > chain->last());
  internal::v1::BackupRun* run = chain->mutable_run();
  run->set_after(chain->last());
  run->set_timestamp(timestamp);
  run->set_cluster_bytes(facts.used_bytes);
  CutIntoParts(facts, run->mutable_parts());
}

bool HasOtherHistory(const ChainRecord& chain, const ClusterFacts& facts) {
  return chain.handle().id() != 0 &&
         (chain.history().nonce() != facts.history.nonce() ||
          chain.history().recovered_at() != facts.history.recovered_at());
}

// `bytes` is an earlier size of the cluster; 0: unknown.
uint64_t GrowthSince(uint64_t bytes, const ClusterFacts& facts) {
  return bytes == 0 ? 0 : facts.used_bytes - std::min(facts.used_bytes, bytes);
}

uint64_t GrowthDuringBackups(const ScheduleRecord& record, const ClusterFacts& facts) {
  return std::max(GrowthSince(record.chain().run().cluster_bytes(), facts),
                  GrowthSince(record.next().run().cluster_bytes(), facts));
}

// Whether a backup must begin before its time, to release the history since the last one.
bool MustReleaseHistory(const ScheduleRecord& record, const ClusterFacts& facts) {
  constexpr uint64_t kSpacingSeconds = 5;
  const uint64_t last = record.chain().last();
  if (last == 0 || record.chain().has_run() || Timestamp(last) >= facts.wanted ||
      facts.now.value() < PlusSeconds(last, kSpacingSeconds))
    return false;
  return facts.disk_low ||
         (facts.disk_bytes != 0 &&
          GrowthSince(record.chain().cluster_bytes(), facts) > HistoryBytesMaxOf(record, facts));
}

// Empty unless the history that the schedule pins takes too much space.
std::string WhyHistoryIsTooLarge(const ScheduleRecord& record, const ClusterFacts& facts,
                                 const std::string& failure) {
  if (!record.chain().has_run() && !record.next().has_run()) return "";
  if (PinOf(record, facts.now) >= facts.wanted) return "";
  uint64_t bytes = GrowthDuringBackups(record, facts);
  bool above = bytes > HistoryBytesMaxOf(record, facts) && facts.disk_bytes != 0;
  // A large import makes a healthy schedule exceed the limit too.
  if (failure.empty() ? !above || !facts.disk_low : !above && !facts.disk_low) return "";
  return absl::StrCat(
      above ? absl::StrCat("the history grew by ", bytes, " bytes, more than ",
                           record.schedule().history_percent(), " % of the disks,")
            : "a store's disk space became low",
      failure.empty() ? " while the backup was too slow" : " while the backup failed: " + failure);
}

bool EndChains(const ClusterFacts& facts, const std::string& failure, ScheduleRecord* record) {
  if (HasOtherHistory(record->chain(), facts) || HasOtherHistory(record->next(), facts)) {
    AbandonBothChains(
        "kvctl recover or standby follow may have discarded writes that the chain contains",
        facts.now, record);
    record->clear_verification();
    return true;
  }
  if (std::string reason = WhyHistoryIsTooLarge(*record, facts, failure); !reason.empty()) {
    AbandonBothChains(reason, facts.now, record);
    record->clear_verification();
    return true;
  }
  // Without a schedule, the history between backups is not pinned.
  const ChainRecord& chain = record->chain();
  if (!record->has_chain() || chain.has_run() || Timestamp(chain.last()) >= facts.granted)
    return false;
  record->set_previous_restorable(chain.last());
  record->clear_chain();
  return true;
}

// The old chain continues until the new one has caught up, so that a long full backup does not
// delay the newest restorable time.
bool SwitchChains(ScheduleRecord* record) {
  const ChainRecord& chain = record->chain();
  const ChainRecord& next = record->next();
  uint64_t every_s = IntervalOf(*record);
  bool caught_up =
      chain.last() >= next.handle().id() && PlusSeconds(next.last(), every_s) >= chain.last();
  if (next.last() == 0 || (record->has_chain() && every_s != 0 && !caught_up)) return false;
  // Where two chains overlap, a restore selects the newer one.
  uint64_t previous = record->has_chain() ? chain.last() : record->previous_restorable();
  record->set_previous_restorable(std::min(previous, next.handle().id() - 1));
  record->set_allocated_chain(record->release_next());
  return true;
}

bool IsDue(const ScheduleRecord& record, const ChainRecord& chain, Timestamp now,
           bool interval_elapsed) {
  if (chain.last() == 0 || chain.has_run()) return false;
  uint64_t every_s = IntervalOf(record);
  if (every_s == 0 && record.requested_full() > chain.handle().id()) return false;
  return chain.last() < record.requested() ||
         (every_s != 0 && (interval_elapsed || now.value() >= PlusSeconds(chain.last(), every_s)));
}

bool BeginBackups(const ClusterFacts& facts, bool interval_elapsed, ScheduleRecord* record) {
  if (facts.incomplete_restore) return false;
  const uint64_t lowest =
      std::max({facts.granted.value(), record->requested(), record->restorable() + 1});
  const uint64_t timestamp = facts.replicated
                                 ? facts.replicated->value()
                                 : std::max({facts.now.value(), facts.issued.value(), lowest});
  if (facts.replicated && (timestamp < lowest || timestamp <= record->next().last())) return false;
  bool full = record->has_next() && record->next().handle().id() == 0 && !record->chain().has_run();
  // A backup of the old chain at the same timestamp leaves no gap between the chains.
  bool extends = IsDue(*record, record->chain(), facts.now, interval_elapsed) ||
                 (full && record->has_chain() && IntervalOf(*record) != 0);
  if (full) {
    record->mutable_next()->mutable_handle()->set_id(timestamp);
    *record->mutable_next()->mutable_history() = facts.history;
  }
  bool next = full || IsDue(*record, record->next(), facts.now, interval_elapsed);
  if (next) BeginBackup(facts, timestamp, record->mutable_next());
  if (extends) BeginBackup(facts, timestamp, record->mutable_chain());
  return next || extends;
}

// A new leader does not know the size of the data at first.
bool NoteClusterBytes(const ClusterFacts& facts, ScheduleRecord* record) {
  auto lacks = [&facts](const ChainRecord& chain) {
    return chain.has_run() && chain.run().cluster_bytes() == 0 && facts.used_bytes != 0;
  };
  if (!lacks(record->chain()) && !lacks(record->next())) return false;
  ChainRecord* chain = lacks(record->chain()) ? record->mutable_chain() : record->mutable_next();
  chain->mutable_run()->set_cluster_bytes(facts.used_bytes);
  return true;
}

bool BeginVerification(const ClusterFacts& facts, bool suspected, ScheduleRecord* record) {
  const v1::BackupSchedule& schedule = record->schedule();
  const KeptChain kept = KeptChainOf(*record, facts);
  if (record->has_verification() || kept.id == 0 || schedule.paused()) return false;
  if (!record->has_chain() && !record->expired()) return false;
  auto has_passed = [&](uint64_t seconds) {
    return facts.now.value() >= PlusSeconds(record->verified().finished(), seconds);
  };
  bool due = record->verified().error().empty()
                 ? record->expired() || suspected
                 : has_passed(kIntervalsAfterFailedVerification * schedule.every_s());
  if (!due && (schedule.verify_every_s() == 0 || !has_passed(schedule.verify_every_s())))
    return false;
  internal::v1::VerificationRun* run = record->mutable_verification();
  run->set_chain(kept.id);
  run->set_timestamp(kept.last);
  run->set_began(facts.now.value());
  CutIntoParts(facts, run->mutable_chain_parts());
  // The cluster no longer keeps the history of a chain that has ended.
  if (record->has_chain()) *run->mutable_cluster_parts() = run->chain_parts();
  return true;
}

bool CompareVerification(Timestamp now, ScheduleRecord* record) {
  const internal::v1::VerificationRun& run = record->verification();
  if (run.cluster_parts().empty()) {
    if (!record->has_verification() || !AreDone(run.chain_parts())) return false;
    EndVerification("", now, record);
    return true;
  }
  KVD_CHECK(run.chain_parts_size() == run.cluster_parts_size());
  for (int i = 0; i < run.chain_parts_size(); ++i) {
    const auto& of_chain = run.chain_parts(i);
    const auto& of_cluster = run.cluster_parts(i);
    if (!of_chain.done() || !of_cluster.done()) continue;
    absl::Status equal =
        backup::CompareHashes(of_chain.keys(), run.timestamp(), of_chain.hash(), of_cluster.hash());
    if (equal.ok()) continue;
    EndVerification(std::string(equal.message()), now, record);
    return true;
  }
  return false;
}

}  // namespace

bool AreDone(const BackupParts& parts) {
  return std::all_of(parts.begin(), parts.end(), [](const auto& part) { return part.done(); });
}

uint64_t RetentionCutoff(const v1::BackupSchedule& schedule, Timestamp now, uint64_t kept) {
  return std::min(now.value() - std::min(now.value(), PlusSeconds(0, schedule.keep_s())), kept + 1);
}

KeptChain KeptChainOf(const ScheduleRecord& record, const ClusterFacts& facts) {
  if (record.has_chain()) return {record.chain().handle().id(), record.chain().last()};
  const uint64_t id = record.last_full();
  if (facts.version < kKeptChainClusterVersion || !record.verified().error().empty() ||
      !record.new_history().empty() || record.last_full_end() < id)
    return {};
  return {id, record.last_full_end()};
}

void RecordDefect(const v1::ChainDefect& defect, ScheduleRecord* record) {
  auto* defects = record->mutable_defects();
  if (defect.chain() == 0 ||
      std::ranges::count(*defects, defect.chain(), &v1::ChainDefect::chain) != 0)
    return;
  if (defects->size() >= backup::kChainDefectsMax) defects->erase(defects->begin());
  *defects->Add() = defect;
}

bool AdvanceSchedule(const ClusterFacts& facts, const std::string& failure, ScheduleRecord* record,
                     bool interval_elapsed) {
  if (record->removed() || record->schedule().target().empty()) return false;
  interval_elapsed = interval_elapsed || MustReleaseHistory(*record, facts);
  bool changed = false;
  while (EndChains(facts, failure, record) || SwitchChains(record) ||
         NoteClusterBytes(facts, record) ||
         (!facts.recovering && (CompareVerification(facts.now, record) ||
                                BeginBackups(facts, interval_elapsed, record) ||
                                BeginVerification(facts, /*suspected=*/false, record))))
    changed = true;
  return changed;
}

bool VerifySuspectedChain(const ClusterFacts& facts, uint64_t chain, ScheduleRecord* record) {
  return chain != 0 && chain == record->chain().handle().id() && !record->removed() &&
         IntervalOf(*record) != 0 && !facts.recovering &&
         BeginVerification(facts, /*suspected=*/true, record);
}

bool WantsNewChain(const ScheduleRecord& record, Timestamp now) {
  const v1::BackupSchedule& schedule = record.schedule();
  if (record.has_next()) return false;
  if (record.last_full() < record.requested_full()) return true;
  if (!record.has_chain())
    return IntervalOf(record) != 0 || record.restorable() < record.requested();
  return IntervalOf(record) != 0 &&
         now.value() >= PlusSeconds(record.chain().handle().id(), schedule.full_every_s());
}

Timestamp PinOf(const ScheduleRecord& record, Timestamp now) {
  const v1::BackupSchedule& schedule = record.schedule();
  uint64_t pin = kTimestampMax.value();
  for (const ChainRecord* chain : {&record.chain(), &record.next()}) {
    bool continues = IntervalOf(record) != 0 || chain->has_run() ||
                     now.value() < PlusSeconds(chain->last(), schedule.keep_history_s());
    if (chain->handle().id() != 0 && continues)
      pin = std::min(pin, std::max(chain->handle().id(), chain->last()));
  }
  if (!AreDone(record.verification().cluster_parts()))
    pin = std::min(pin, record.verification().timestamp());
  return Timestamp(pin);
}

uint64_t HistoryBytesOf(const ScheduleRecord& record, const ClusterFacts& facts) {
  if (PinOf(record, facts.now) == kTimestampMax) return 0;
  return std::max({GrowthDuringBackups(record, facts),
                   GrowthSince(record.chain().cluster_bytes(), facts),
                   GrowthSince(record.next().cluster_bytes(), facts)});
}

uint64_t HistoryBytesMaxOf(const ScheduleRecord& record, const ClusterFacts& facts) {
  return static_cast<uint64_t>(static_cast<double>(facts.disk_bytes) *
                               record.schedule().history_percent() / 100);
}

void AbandonChain(uint64_t id, const std::string& reason, Timestamp now, ScheduleRecord* record) {
  if (id == 0) return;
  if (id == record->chain().handle().id()) {
    record->set_previous_restorable(record->chain().last());
    record->clear_chain();
  } else if (id == record->next().handle().id()) {
    record->clear_next();
  } else {
    return;
  }
  record->set_abandoned_reason(reason);
  record->set_abandoned_at(now.value());
}

void AbandonBothChains(const std::string& reason, Timestamp now, ScheduleRecord* record) {
  AbandonChain(record->chain().handle().id(), reason, now, record);
  AbandonChain(record->next().handle().id(), reason, now, record);
}

v1::ChainDefect DefectOf(const v1::BackupVerification& failed) {
  v1::ChainDefect defect;
  defect.set_chain(failed.chain());
  defect.set_error(failed.error());
  return defect;
}

void RecordVerification(v1::BackupVerification verified, Timestamp now, ScheduleRecord* record) {
  const uint64_t id = verified.chain();
  const v1::BackupVerification& last = record->verified();
  if (!verified.error().empty() && !record->schedule().target().empty())
    RecordDefect(DefectOf(verified), record);
  // The defect may lie after the timestamp that has passed.
  if (verified.error().empty() && !last.error().empty() && last.target() == verified.target() &&
      last.chain() == id && verified.timestamp() < last.timestamp())
    return;
  verified.set_finished(now.value());
  *record->mutable_verified() = verified;
  if (verified.error().empty()) return;
  // A defective chain must not justify the deletion of older ones.
  if (record->verification().chain() == id) record->clear_verification();
  if (record->prune_below() == id) record->clear_prune_below();
  if (id != record->chain().handle().id() && id != record->last_full()) return;
  const uint64_t previous = record->previous_restorable();
  AbandonChain(id, "the chain failed its verification: " + verified.error(), now, record);
  record->set_previous_restorable(previous);
  record->set_restorable(std::max({previous, record->chain().last(), record->next().last()}));
  // Requests that the chain has satisfied do not become open again.
  if (record->requested() <= verified.timestamp()) record->clear_requested();
}

void EndVerification(const std::string& error, Timestamp now, ScheduleRecord* record) {
  v1::BackupVerification verified;
  verified.set_target(record->schedule().target());
  verified.set_chain(record->verification().chain());
  verified.set_timestamp(record->verification().timestamp());
  verified.set_error(error);
  record->clear_verification();
  RecordVerification(verified, now, record);
  if (!error.empty() || !record->expired()) return;
  record->set_prune_below(verified.chain());
  record->set_prune_cutoff(RetentionCutoff(record->schedule(), now, verified.timestamp()));
  if (record->previous_restorable() < record->prune_cutoff()) record->clear_previous_restorable();
  record->clear_expired();
}

}  // namespace kvd::node
