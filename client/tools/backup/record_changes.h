// Plans a restore of users, roles and settings without keys. Pure.
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "kvd/v1/controller.pb.h"
#include "kvd/v1/jobs.pb.h"
#include "proto/archive/manifest.h"

namespace kvd::backup {

struct RecordSelection {
  bool users = false;
  bool roles = false;
  bool settings = false;
  // Makes the selected records equal to the backup's. Otherwise existing users and roles are kept,
  // and so are the settings that the backup has at their defaults.
  bool replace = false;
  bool quotas = false;
};

// The records of a running cluster.
struct LiveRecords {
  v1::ShowAccessResponse access;  // with password hashes
  v1::ListSettingsResponse settings;
  v1::ListJobSettingsResponse job_settings;
  std::string caller;  // the user who restores; empty without authentication
};

struct RecordChange {
  std::string description;  // for people
  std::variant<v1::ChangeAccessRequest, v1::SetSettingRequest, v1::SetJobSettingRequest> request;
};

struct RecordPlan {
  std::vector<RecordChange> changes;  // in the order in which they can be applied
  std::vector<std::string> warnings;  // about records that differ and are kept
};

// FAILED_PRECONDITION if a user would get a role that is missing or has other permissions than in
// the backup, the caller would lose the role admin, or the cluster does not accept a setting. The
// error ends with `advice`, which tells how to restore less.
absl::StatusOr<RecordPlan> PlanRecordChanges(const Manifest& manifest, const LiveRecords& live,
                                             const RecordSelection& selection,
                                             const std::string& advice);

}  // namespace kvd::backup
