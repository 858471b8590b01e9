#include "client/kvctl/restore/restore_run.h"

#include <unistd.h>

#include <algorithm>
#include <csignal>

#include "absl/strings/str_cat.h"
#include "client/kvctl/common/cancel_on_signal.h"
#include "client/kvctl/restore/concurrent_writes.h"
#include "client/kvctl/restore/restore_cluster.h"
#include "client/kvctl/restore/restore_growth.h"
#include "client/kvctl/restore/restore_keyspaces.h"
#include "client/kvctl/restore/restore_records.h"
#include "client/kvctl/restore/restore_revisions.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/transfer/affected_objects.h"
#include "client/kvctl/transfer/presplit.h"
#include "client/kvctl/transfer/restore_checks.h"
#include "client/kvctl/transfer/touched_collections.h"
#include "client/tools/atomic/atomic_change.h"
#include "client/tools/backup/history.h"
#include "client/tools/backup/narrow_chain.h"
#include "client/tools/backup/report.h"
#include "client/tools/backup/source.h"
#include "kvd/v1/cluster.grpc.pb.h"
#include "kvd/v1/standby.grpc.pb.h"
#include "proto/types/role_text.h"

namespace kvd::kvctl {
namespace {

// A cluster that was created again with the same id is another one.
bool IsOtherCluster(const backup::Manifest& manifest, client::AnyStore* stores) {
  return OrFail(stores->Call(&v1::Cluster::Stub::Members, {})).cluster_id() !=
             manifest.cluster_id() ||
         OrFail(backup::WasCreatedAgain(stores, manifest));
}

// Otherwise the restore would be refused for the cluster's keys, with the advice to replace them.
// If the role is unknown, the writes themselves are refused.
void CheckIsPrimary(client::AnyStore* stores) {
  const auto status = stores->Call(&v1::Standby::Stub::GetStandby, {});
  if (!status.ok() || status->role().kind() <= v1::ClusterRole::PRIMARY) return;
  const bool standby = status->role().kind() == v1::ClusterRole::STANDBY;
  throw Failure{absl::FailedPreconditionError(
      absl::StrCat("only a primary accepts a restore, and this cluster is ",
                   standby ? "a read-only " : "", Escape(RoleText(status->role()))))};
}

// Null if the restore has to use ordinary writes.
std::unique_ptr<Bulk> BulkForRestore(Context& context, const RestoreWords& words,
                                     const KeyRange& range) {
  if (words.no_atomic || words.dry_run || backup::BulkPartsOf(range).empty()) return nullptr;
  std::unique_ptr<Bulk> bulk = OrFail(context.bulk());
  absl::Status supported = bulk->CheckSupported();
  if (absl::IsUnimplemented(supported)) return nullptr;
  OrFail(supported);
  return bulk;
}

void WarnOfOmittedKeys(const std::vector<std::string>& keys) {
  constexpr size_t kNamedMax = 20;
  for (size_t i = 0; i < std::min(keys.size(), kNamedMax); ++i) {
    PrintBackupNote(absl::StrCat("warning: ", Escape(keys[i]),
                                 " is not restored: its lease ended before the backup read it"));
  }
  if (keys.size() > kNamedMax)
    PrintBackupNote(absl::StrCat("warning: the same holds for ", keys.size() - kNamedMax, " more"));
}

void ReportInterruption(int signal_number) {
  constexpr std::string_view kMessage =
      "\nkvctl: interrupted; the restore may be incomplete: run it again with --replace, which "
      "also reverts later writes to its range\n";
  [[maybe_unused]] ssize_t written = write(STDERR_FILENO, kMessage.data(), kMessage.size());
  std::signal(signal_number, SIG_DFL);
  std::raise(signal_number);
}

// While it exists, a signal that terminates the process first prints that the restore is
// incomplete.
class InterruptionNotice {
 public:
  InterruptionNotice() { ReplaceSignalHandlers(SIG_DFL, ReportInterruption); }
  ~InterruptionNotice() { ReplaceSignalHandlers(ReportInterruption, SIG_DFL); }
  InterruptionNotice(const InterruptionNotice&) = delete;
  InterruptionNotice& operator=(const InterruptionNotice&) = delete;
};

}  // namespace

RestoreRun::RestoreRun(Context& context, const RestoreWords& words,
                       const RestoreSelection& selected)
    : context_(context), words_(words), selected_(selected) {
  summary_.at = options_.at = selected.at;
  summary_.range = options_.range = selected.range;
  options_.replace = words.replace;
  options_.dry_run = words.dry_run;
  options_.accept_unfinished = words.at.has_value();
  options_.stores = &stores_;
  options_.progress = [this](uint64_t rows, uint64_t bytes) {
    if ((summary_.versions = rows) % 256 == 0) progress_.Show(rows, bytes);
  };
  request_.set_target(selected.target);
  request_.set_bytes_per_second(words.target.bytes_per_second);
  request_.mutable_source()->set_timestamp(selected.at);
}

void RestoreRun::PlanLoad() {
  if (bulk_ == nullptr || words_.replace || selected_.target.empty() || chain_.front().chain == 0)
    return;
  plan_.emplace(chain_, options_.range);
  if (!plan_->is_efficient() ||
      (!words_.cluster && (!plan_->is_large() || !backup::ListRestores(&stores_).ok())))
    plan_.reset();
}

void RestoreRun::CheckKeys() {
  const KeyRange& range = options_.range;
  const backup::Contents& contents = summary_.contents =
      OrFail(plan_ && plan_->is_large()
                 ? plan_->EstimateContents(options_.at)
                 : backup::ReadContents(backup::NarrowChain(chain_, range), options_.at, range));
  options_.metadata = contents.metadata;
  const std::string& new_history = selected_.new_history;
  if (!new_history.empty()) PrintBackupNote(new_history);
  std::optional<std::string> live = OrFail(FirstKeyIn(OrFail(context_.client()), range));
  if (contents.keys == 0 && !words_.allow_empty) {
    std::string none = absl::StrCat("the backup as of ", backup::TimeOf(options_.at),
                                    contents.estimated ? " has few or no keys" : " has no keys",
                                    words_.prefix          ? " with the prefix " + *words_.prefix
                                    : words_.range.empty() ? ""
                                                           : " in the range");
    if (live)
      OrFail(absl::FailedPreconditionError(
          absl::StrCat(none, ", but the cluster has some, such as ", Escape(*live),
                       "; nothing was changed. --replace --allow-empty deletes them")));
    if (!new_history.empty())
      OrFail(absl::FailedPreconditionError(none + "; select an earlier backup with --at"));
    PrintBackupNote(none);
  }
  if (words_.replace) OrFail(CheckSparesOwnLock(OrFail(context_.client()), range));
  if (!words_.skip_space_check) OrFail(CheckFreeSpace(context_, contents.bytes));
}

void RestoreRun::Check() {
  if (!words_.dry_run) CheckIsPrimary(&stores_);
  // The cluster that was backed up has newer users: one that was removed must not come back.
  other_cluster_ = IsOtherCluster(chain_.back().manifest, &stores_);
  summary_.records = other_cluster_ && !words_.keys_only && options_.range == KeyRange();
  if (words_.cluster) CheckClusterRestore(selected_.records, other_cluster_, &stores_);
  if (summary_.records) CheckAllRecords(selected_.records, &stores_);
  bulk_ = BulkForRestore(context_, words_, options_.range);
  PlanLoad();
  CheckKeys();
  OrFail(backup::CheckRestore(chain_, options_, OrFail(context_.client()), &etcd_leases_));
  // In another cluster, the revisions of etcd keyspaces jump before the stores check the quotas.
  if (bulk_ == nullptr || other_cluster_)
    OrFail(CheckRestoreFitsQuotas(chain_, summary_.contents, options_, OrFail(context_.client())));
  WarnOfStaleOutputs(selected_.records, options_.range, words_.cluster, &stores_);
  if (!hold_.status().ok())
    PrintBackupNote(absl::StrCat("warning: a retention could delete the chain during the restore: ",
                                 hold_.status().message()));
}

absl::StatusOr<std::optional<backup::RestoreResult>> RestoreRun::Load(
    const std::atomic<bool>* cancel, const DescriptorRows& descriptors) {
  if (!plan_->Fill(options_, descriptors, &request_)) return std::nullopt;
  // The stores check the space for the compressed blocks.
  request_.set_expected_bytes(std::min(summary_.contents.bytes, chain_.front().manifest.bytes()));
  // The request is sent once kvctl has nothing left to write.
  if (words_.cluster) return backup::RestoreResult();
  auto done = AwaitStoreRestore(&stores_, request_, cancel);
  if (!done.ok()) return done.status();
  return backup::ResultOf(*done);
}

backup::RestoreResult RestoreRun::WriteRange(backup::RestoreOptions options) {
  std::optional<InterruptionNotice> notice;
  std::optional<CancelOnSignal> cancel;
  if (options.bulk != nullptr) {
    options.cancel = cancel.emplace().flag();
    if (plan_) options.load = std::bind_front(&RestoreRun::Load, this, options.cancel);
  } else if (!options.dry_run) {
    notice.emplace();
  }
  auto result = backup::Restore(chain_, options, OrFail(context_.client()), &etcd_leases_);
  progress_.Clear();
  // The keys of etcd's API, the users and the settings follow the commit.
  if (cancel && *cancel->flag()) {
    hold_.Release();
    cancel->ExitIfInterrupted(result.status(),
                              "the restore may be incomplete: run it again with --replace, which "
                              "also reverts later writes to its range");
  }
  return OrFail(std::move(result));
}

// etcd's keyspace takes no bulk changes, so its keys are written as ordinary revisions.
void RestoreRun::WriteEtcdKeys(const KeyRange& range) {
  InterruptionNotice notice;
  backup::RestoreResult& total = summary_.result;
  backup::RestoreOptions options = options_;
  options.range = range;
  options.bulk = nullptr;
  options.now = OrFail(backup::PinHistory(&stores_, "restore", 0, 30));
  // An undo to the timestamp before the commit must find the previous keys.
  if (total.committed.timestamp != 0)
    backup::AdvanceGroups(&stores_, total.committed.timestamp, range).IgnoreError();
  const uint64_t earlier_versions = std::exchange(summary_.versions, 0);
  backup::RestoreResult part = WriteRange(options);
  summary_.versions += earlier_versions;
  total.ended += part.ended;
  if (!total.changes || !part.changes) return;
  // The first comparison has counted the unchanged keys of the whole range.
  total.changes->written += part.changes->written;
  total.changes->deleted += part.changes->deleted;
}

void RestoreRun::WriteKeys() {
  const backup::Contents& contents = summary_.contents;
  options_.bulk = bulk_.get();
  if (bulk_ != nullptr) {
    auto split_keys = [&contents](size_t parts) { return contents.sample.SplitKeys(parts); };
    Presplit(context_, {options_.range, contents.bytes, split_keys}, /*cancel=*/false);
  }
  options_.now = OrFail(backup::PinHistory(&stores_, "restore", 0, 30));
  RaiseRestoredRevisions(chain_.back().manifest, options_, other_cluster_, etcd_leases_);
  std::optional<KeyRange> etcd =
      bulk_ != nullptr ? backup::EtcdPartOf(options_.range) : std::nullopt;
  if (etcd && !contents.etcd_keys && !OrFail(FirstKeyIn(OrFail(context_.client()), *etcd)))
    etcd.reset();
  summary_.result = WriteRange(options_);
  if (uint64_t committed = summary_.result.committed.timestamp; !words_.replace && committed != 0)
    WarnOfConcurrentWrites(&stores_, options_.range, committed, /*leases_first=*/false);
  if (etcd) WriteEtcdKeys(*etcd);
  for (const std::string& change : summary_.result.type_changes)
    PrintBackupNote("warning: " + change);
}

void RestoreRun::Run() {
  // A restore that will be refused must create no keyspace, and split no shard.
  Check();
  std::optional<AffectedObjects> affected;
  if (words_.replace) affected.emplace(context_, options_.range).Print();
  if (words_.cluster && !words_.dry_run) {
    OrFail(backup::MarkIncomplete(&stores_, selected_.target.empty()
                                                ? backup::ReportedName(words_.target.name)
                                                : selected_.target));
  }
  RestoreKeyspaces(chain_, summary_.contents, options_, OrFail(context_.client()), &stores_);
  if (words_.cluster) BeginClusterRestore(selected_.records, words_.dry_run, &stores_, &request_);
  WriteKeys();
  if (!words_.dry_run) WarnOfOmittedKeys(etcd_leases_.KeysWithoutLease());
  if (words_.dry_run) {
    ShowRestoreDryRun(context_, summary_);
  } else if (words_.cluster) {
    FinishClusterRestore(context_, request_, summary_);
  } else {
    InterruptionNotice notice;
    if (summary_.records) RestoreAllRecords(selected_.records, /*quotas=*/true, &stores_);
    TouchedCollections(options_.range).WarnIfMarked(context_);
    ShowRestoreSummary(context_, summary_);
    if (affected && summary_.result.committed.timestamp == 0) affected->PrintKeyspaceUndoHint();
  }
  if (other_cluster_ && !words_.cluster)
    ListOmissions(selected_.records, summary_.records, &stores_);
}

}  // namespace kvd::kvctl
