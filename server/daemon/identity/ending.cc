#include "server/daemon/identity/ending.h"

#include <spdlog/spdlog.h>
#include <unistd.h>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "server/daemon/monitoring/logging.h"

namespace kvd::server {

void EndProcess(int exit_code, const std::string& why) {
  spdlog::critical("{}", why);
  FlushLog();
  _exit(exit_code);
}

void Die(const std::string& why) {
  if (absl::StrContains(why, "No space left on device")) {
    EndProcess(kExitBroken,
               absl::StrCat("the disk is full: ", why,
                            "; exiting; after a restart, the store releases its reserve and serves "
                            "only reads and deletes until there is free space"));
  }
  EndProcess(kExitBroken,
             absl::StrCat(why, "; exiting, because the state of the data on disk is unknown"));
}

void ReplaceProcess(const std::function<void()>& start_anew) {
  FlushLog();
  if (start_anew) start_anew();
}

}  // namespace kvd::server
