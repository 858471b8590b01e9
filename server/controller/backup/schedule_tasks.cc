#include "server/controller/backup/schedule_tasks.h"

#include <algorithm>

#include "proto/archive/manifest.h"
#include "proto/foundation/base/check.h"
#include "server/controller/backup/schedule_rules.h"

namespace kvd::node {
namespace {

using internal::v1::BackupTask;
using internal::v1::ChainRecord;
using Key = BackupTaskKey;

const ChainRecord& ChainOf(const ScheduleRecord& record, const Key& key) {
  return record.chain().handle().id() == key.chain ? record.chain() : record.next();
}

ChainRecord* ChainOf(ScheduleRecord* record, const Key& key) {
  return record->chain().handle().id() == key.chain ? record->mutable_chain()
                                                    : record->mutable_next();
}

// Whether the record still lacks the result of the task. The result of a task of an earlier backup
// or verification would mark work as done that was never done.
bool IsOpen(const ScheduleRecord& record, const Key& key) {
  auto has_part = [&key](const BackupParts& parts) {
    return key.part < parts.size() && !parts[key.part].done();
  };
  const ChainRecord& chain = ChainOf(record, key);
  const internal::v1::VerificationRun& run = record.verification();
  const bool of_backup = chain.has_run() && chain.handle().id() == key.chain &&
                         chain.run().timestamp() == key.timestamp;
  const bool of_verification = run.chain() == key.chain && run.began() == key.timestamp;
  switch (key.kind) {
    case Key::kPrepare: return !record.has_next();
    case Key::kCopy: return of_backup && has_part(chain.run().parts());
    case Key::kCommit: return of_backup && AreDone(chain.run().parts());
    case Key::kHashCluster: return of_verification && has_part(run.cluster_parts());
    case Key::kHashChain: return of_verification && has_part(run.chain_parts());
    case Key::kSaveHashes:
      return of_verification && AreDone(run.cluster_parts()) && AreDone(run.chain_parts());
    case Key::kFindExpired:
      return key.chain == (record.has_chain() ? record.chain().handle().id() : record.last_full());
    case Key::kPrune: return key.chain == record.prune_below();
  }
  return false;
}

void AddOpenParts(Key key, const BackupParts& parts, std::vector<Key>* keys) {
  for (key.part = 0; key.part < parts.size(); ++key.part) {
    if (!parts[key.part].done()) keys->push_back(key);
  }
}

void FillPrepare(const ScheduleRecord& record, Timestamp now, BackupTask::Prepare* prepare) {
  constexpr uint64_t kQuietSecondsMin = 10;
  prepare->set_encrypted(record.encrypted());
  prepare->set_had_backups(record.last_full() != 0);
  prepare->set_token(record.token());
  prepare->set_takes_over(!record.new_history().empty());
  uint64_t quiet = PlusSeconds(0, 2 * record.schedule().every_s() + kQuietSecondsMin);
  prepare->set_quiet_after(now.value() - std::min(now.value() - 1, quiet));
}

void FillCommit(const ChainRecord& chain, const ClusterFacts& facts, BackupTask::Commit* commit) {
  *commit->mutable_chain() = chain.handle();
  *commit->mutable_parts() = chain.run().parts();
  backup::Manifest* manifest = commit->mutable_manifest();
  manifest->set_after(chain.run().after());
  manifest->set_timestamp(chain.run().timestamp());
  *manifest->mutable_history() = chain.history();
  facts.FillRecords(manifest);
}

void FillHashes(const internal::v1::VerificationRun& run, BackupTask::SaveHashes* save) {
  save->set_chain(run.chain());
  save->mutable_manifest()->set_format(backup::kFormat);
  save->mutable_manifest()->set_timestamp(run.timestamp());
  for (const internal::v1::BackupPart& part : run.cluster_parts()) {
    internal::v1::RangeHash* range = save->mutable_manifest()->add_hashes();
    *range->mutable_keys() = part.keys();
    *range->mutable_hash() = part.hash();
  }
}

void TakeClaim(const internal::v1::ChainHandle& handle, Timestamp now, ScheduleRecord* record) {
  const internal::v1::ChainHandle& old = record->chain().handle();
  if (old.token() != handle.token() || old.encrypted() != handle.encrypted()) {
    AbandonChain(old.id(),
                 old.token() != handle.token() ? "the target's MARKER was replaced"
                                               : "encryption was enabled",
                 now, record);
  }
  *record->mutable_next()->mutable_handle() = handle;
  record->set_encrypted(handle.encrypted());
  record->set_token(handle.token());
}

void TakeCommit(ChainRecord* chain, ScheduleRecord* record) {
  // A chain has no gaps.
  KVD_CHECK(chain->run().after() == chain->last());
  if (chain->last() == 0) record->clear_new_history();
  chain->set_last(chain->run().timestamp());
  chain->set_cluster_bytes(chain->run().cluster_bytes());
  chain->clear_run();
  record->set_restorable(std::max(record->restorable(), chain->last()));
  record->set_last_full(std::max(record->last_full(), chain->handle().id()));
  if (chain->handle().id() == record->last_full()) record->set_last_full_end(chain->last());
}

}  // namespace

std::vector<Key> TasksOf(const ScheduleRecord& record, const ClusterFacts& facts,
                         bool checks_retention) {
  std::vector<Key> keys;
  if (record.removed()) return keys;
  if (WantsNewChain(record, facts.now)) keys.push_back({Key::kPrepare});
  for (const ChainRecord* chain : {&record.chain(), &record.next()}) {
    if (!chain->has_run()) continue;
    Key key{Key::kCopy, chain->handle().id(), chain->run().timestamp()};
    AddOpenParts(key, chain->run().parts(), &keys);
    key.kind = Key::kCommit;
    // Only the commit of the old chain notices a rollback, which the full backup has to record.
    bool waits =
        chain->last() == 0 && record.chain().has_run() && record.chain().last() < key.chain;
    if (AreDone(chain->run().parts()) && !facts.recovering && !waits) keys.push_back(key);
  }
  if (const auto& run = record.verification(); record.has_verification()) {
    AddOpenParts({Key::kHashCluster, run.chain(), run.began()}, run.cluster_parts(), &keys);
    AddOpenParts({Key::kHashChain, run.chain(), run.began()}, run.chain_parts(), &keys);
    // AdvanceSchedule has compared the hashes, unless a group is being recovered.
    if (AreDone(run.cluster_parts()) && AreDone(run.chain_parts()) && !facts.recovering)
      keys.push_back({Key::kSaveHashes, run.chain(), run.began()});
  }
  if (record.prune_below() != 0) {
    keys.push_back({Key::kPrune, record.prune_below()});
  } else if (uint64_t kept = KeptChainOf(record, facts).id;
             checks_retention && kept != 0 && record.schedule().keep_s() != 0 &&
             !record.schedule().paused() && !record.expired() &&
             facts.now.value() >= record.retention_from()) {
    keys.push_back({Key::kFindExpired, kept});
  }
  std::sort(keys.begin(), keys.end());
  return keys;
}

std::optional<std::string> FirstKeyOf(const ScheduleRecord& record, const Key& key) {
  if (key.kind != Key::kCopy && key.kind != Key::kHashCluster && key.kind != Key::kHashChain)
    return std::nullopt;
  // The hash of a chain runs where that of the cluster does, which spreads it over the stores.
  const auto& part = key.kind == Key::kCopy        ? ChainOf(record, key).run().parts(key.part)
                     : key.kind == Key::kHashChain ? record.verification().chain_parts(key.part)
                                                   : record.verification().cluster_parts(key.part);
  return std::max(part.keys().start(), part.next_key());
}

BackupTask MakeBackupTask(const ScheduleRecord& record, const ClusterFacts& facts, const Key& key) {
  KVD_CHECK(IsOpen(record, key));
  BackupTask task;
  task.set_target(record.schedule().target());
  task.set_bytes_per_second(record.schedule().bytes_per_second());
  const ChainRecord& chain = ChainOf(record, key);
  const internal::v1::VerificationRun& run = record.verification();
  switch (key.kind) {
    case Key::kPrepare: FillPrepare(record, facts.now, task.mutable_prepare()); break;
    case Key::kCopy:
      *task.mutable_copy()->mutable_chain() = chain.handle();
      task.mutable_copy()->set_after(chain.run().after());
      task.mutable_copy()->set_timestamp(chain.run().timestamp());
      *task.mutable_copy()->mutable_part() = chain.run().parts(key.part);
      break;
    case Key::kCommit:
      FillCommit(chain, facts, task.mutable_commit());
      if (chain.last() == 0)
        task.mutable_commit()->mutable_manifest()->set_new_history(record.new_history());
      break;
    case Key::kHashCluster:
    case Key::kHashChain:
      task.mutable_hash()->set_chain(key.kind == Key::kHashChain ? run.chain() : 0);
      task.mutable_hash()->set_timestamp(run.timestamp());
      task.mutable_hash()->set_verification(run.began());
      *task.mutable_hash()->mutable_part() =
          (key.kind == Key::kHashChain ? run.chain_parts() : run.cluster_parts())[key.part];
      break;
    case Key::kSaveHashes: FillHashes(run, task.mutable_save_hashes()); break;
    case Key::kFindExpired:
    case Key::kPrune:
      task.mutable_prune()->set_kept_chain(key.chain);
      task.mutable_prune()->set_cutoff(
          key.kind == Key::kPrune
              ? record.prune_cutoff()
              : RetentionCutoff(record.schedule(), facts.now, KeptChainOf(record, facts).last));
      task.mutable_prune()->set_now(facts.now.value());
      task.mutable_prune()->set_dry_run(key.kind == Key::kFindExpired);
      break;
  }
  return task;
}

bool TakeTaskResult(const Key& key, const internal::v1::BackupTaskResult& result, Timestamp now,
                    ScheduleRecord* record) {
  KVD_CHECK(IsOpen(*record, key));
  switch (key.kind) {
    case Key::kPrepare: TakeClaim(result.chain(), now, record); break;
    case Key::kCopy:
      *ChainOf(record, key)->mutable_run()->mutable_parts(key.part) = result.part();
      break;
    case Key::kCommit: TakeCommit(ChainOf(record, key), record); break;
    case Key::kHashCluster:
      *record->mutable_verification()->mutable_cluster_parts(key.part) = result.part();
      break;
    case Key::kHashChain:
      *record->mutable_verification()->mutable_chain_parts(key.part) = result.part();
      break;
    case Key::kSaveHashes: EndVerification("", now, record); break;
    case Key::kFindExpired: record->set_expired(result.chains() != 0); return record->expired();
    case Key::kPrune: record->clear_prune_below(); break;
  }
  return true;
}

bool TakeTaskFailure(const Key& key, const absl::Status& failure, Timestamp now,
                     ScheduleRecord* record) {
  std::string message(failure.message());
  const bool writes = key.kind == Key::kCopy || key.kind == Key::kCommit;
  if (writes && absl::IsAlreadyExists(failure)) {
    AbandonBothChains(message, now, record);
    record->clear_next();
    record->clear_verification();
    record->set_new_history(message);
  } else if (writes && (absl::IsAborted(failure) || absl::IsOutOfRange(failure))) {
    AbandonChain(key.chain, message, now, record);
  } else if (key.kind == Key::kHashChain && absl::IsDataLoss(failure)) {
    EndVerification(message, now, record);
  } else if (key.kind == Key::kSaveHashes) {
    // The hashes are equal. A full target must not prevent the deletion of expired chains.
    EndVerification("", now, record);
  } else if (key.kind == Key::kHashCluster && absl::IsOutOfRange(failure)) {
    record->clear_verification();
  } else {
    return false;
  }
  return true;
}

}  // namespace kvd::node
