// The argument of the backup commands that names a directory or a target of the stores.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/kvctl/common/context.h"
#include "client/kvctl/text/time_argument.h"
#include "client/tools/targets/store_tasks.h"
#include "kvd/v1/backups.pb.h"
#include "proto/archive/catalog.h"

namespace kvd::kvctl {

struct TargetWords {
  std::string name;
  std::string key_file;
  std::string key_command;
  uint64_t bytes_per_second = 0;  // that each store reads; 0: no limit
  bool has_rate_option = false;
};
// In both, `words` outlives the command.
void AddTargetOptions(CLI::App* command, TargetWords* words);
// `initial` is the default, in the syntax of the option.
void AddReadRateOption(CLI::App* command, const std::string& initial, TargetWords* words);
// Throws if --rate was given for a directory, which no store reads.
void RefuseRateForDirectory(const TargetWords& words);

// All functions throw a Failure.
class BackupTarget {
 public:
  // Connects to the cluster only for a URL. A directory need not exist yet.
  BackupTarget(const Context& context, const TargetWords& words);

  // Whether the stores access it.
  bool remote() const { return tasks_ != nullptr; }
  // The normalised URL, or the directory as it was given.
  const std::string& name() const { return name_; }
  const backup::Archive& archive() const { return archive_; }
  // Requires: remote().
  const std::shared_ptr<backup::StoreTasks>& tasks() const { return tasks_; }

  std::vector<backup::Link> List() const;
  // The newest backup that the cluster has written here; 0 if it knows of none. To be called before
  // List, and passed to CheckHasNewest.
  uint64_t NewestKnown() const;
  // Prints a note if the newest chain's folder has no backup, as in an incomplete copy.
  void NoteUnfinishedChain(const std::vector<backup::Link>& links) const;
  // DATA_LOSS if the listing lacks that backup, which nothing in the target would show.
  absl::Status CheckHasNewest(const std::vector<backup::Link>& links, uint64_t newest) const;
  // Updates the restorable window that the cluster reports, if it has one. Does not throw.
  void RequestSurvey() const;

 private:
  std::string name_;
  std::shared_ptr<backup::StoreTasks> tasks_;
  backup::Archive archive_;
};

std::shared_ptr<backup::StoreTasks> ConnectToStores(const Context& context);
absl::StatusOr<v1::ListSchedulesResponse> ListSchedules(client::AnyStore* stores);
// Nothing if the target has no schedule.
std::optional<v1::BackupScheduleStatus> FindSchedule(const v1::ListSchedulesResponse& list,
                                                     const std::string& target);

// A time means the end of its millisecond, or the backup that was made in it.
uint64_t TimestampOf(const TimeArgument& at, const std::vector<backup::Link>& links);

// Requires: the links are loaded.
void ShowLinks(const Context& context, const std::vector<backup::Link>& links);
// Also notes where the histories begin.
void ShowAllLinks(const Context& context, const std::vector<backup::Link>& links);
void PrintBackupNote(const std::string& text);
void PrintBackupWarnings(const std::vector<std::string>& warnings);

// The subcommands of `backup` that have their own files.
void AddBackupCreateCommand(CLI::App* group, Context& context);
void AddBackupVerifyCommand(CLI::App* group, const Context& context);
void AddBackupScheduleCommands(CLI::App* group, const Context& context);
void AddBackupStatusCommand(CLI::App* group, const Context& context);

}  // namespace kvd::kvctl
