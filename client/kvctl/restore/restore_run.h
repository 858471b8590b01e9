// One restore of keys, from its checks to its summary. All functions throw a Failure.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/kvctl/backup/backup_target.h"
#include "client/kvctl/restore/restore_summary.h"
#include "client/kvctl/transfer/transfer_progress.h"
#include "client/tools/targets/chain_hold.h"
#include "client/tools/targets/load_plan.h"
#include "client/tools/targets/store_restore.h"

namespace kvd::kvctl {

struct RestoreWords {
  TargetWords target;
  std::vector<std::string> only;  // kinds of records
  std::optional<TimeArgument> at;
  std::optional<std::string> prefix;
  std::optional<std::string> into;
  std::vector<std::string> range;
  bool cluster = false;
  bool replace = false;
  bool keys_only = false;
  bool dry_run = false;
  bool allow_empty = false;
  bool skip_space_check = false;
  bool no_atomic = false;
};

// The backups that the command has selected.
struct RestoreSelection {
  std::string target;  // empty for a directory on this machine
  std::vector<backup::Link> chain;
  backup::Manifest records;  // has the users and settings
  uint64_t at = 0;
  KeyRange range;           // by the restored names
  std::string new_history;  // a note for the user, or empty
};

class RestoreRun {
 public:
  // All outlive it.
  RestoreRun(Context& context, const RestoreWords& words, const RestoreSelection& selected);

  void Run();

 private:
  // Throws unless the cluster can take the restore. Changes nothing.
  void Check();
  void CheckKeys();
  void PlanLoad();
  void WriteKeys();
  backup::RestoreResult WriteRange(backup::RestoreOptions options);
  void WriteEtcdKeys(const KeyRange& range);
  absl::StatusOr<std::optional<backup::RestoreResult>> Load(const std::atomic<bool>* cancel,
                                                            const DescriptorRows& descriptors);

  Context& context_;
  const RestoreWords& words_;
  const RestoreSelection& selected_;
  const std::vector<backup::Link>& chain_ = selected_.chain;
  backup::ChainHold hold_{chain_.front(), !selected_.target.empty()};
  client::AnyStore stores_ = context_.stores();
  backup::EtcdLeases etcd_leases_{&stores_, context_.addresses.size()};
  TransferProgress progress_{"restored", 0};
  backup::RestoreOptions options_;
  bool other_cluster_ = false;
  std::unique_ptr<Bulk> bulk_;
  std::optional<backup::LoadPlan> plan_;  // if the stores write the keys
  backup::RestoreRecord request_;         // for the controller
  RestoreSummary summary_;
};

}  // namespace kvd::kvctl
