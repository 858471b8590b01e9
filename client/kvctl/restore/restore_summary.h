// Prints the result of a restore.
#pragma once

#include <cstdint>

#include "client/kvctl/common/context.h"
#include "client/tools/backup/contents.h"
#include "client/tools/backup/restore.h"

namespace kvd::kvctl {

struct RestoreSummary {
  uint64_t at = 0;  // the restored timestamp
  KeyRange range;
  backup::Contents contents;
  backup::RestoreResult result;
  uint64_t versions = 0;  // read from the backups
  bool records = false;   // users and settings are restored too
};

void ShowRestoreSummary(const Context& context, const RestoreSummary& summary);
void ShowRestoreDryRun(Context& context, const RestoreSummary& summary);

}  // namespace kvd::kvctl
