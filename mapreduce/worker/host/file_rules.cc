#include "mapreduce/worker/host/file_rules.h"

#include <fcntl.h>
#include <linux/landlock.h>
#include <sys/syscall.h>
#include <unistd.h>

namespace kvd::mapreduce {

OwnedFd ProgramFileRules(int program_fd) {
  // All rights of Landlock's first version.
  landlock_ruleset_attr handled = {.handled_access_fs = (LANDLOCK_ACCESS_FS_MAKE_SYM << 1) - 1};
  OwnedFd rules(
      static_cast<int>(syscall(SYS_landlock_create_ruleset, &handled, sizeof handled, 0)));
  if (rules.get() < 0) return rules;
  // A path that the machine lacks gets no rule.
  auto permit = [&rules](int fd, uint64_t rights) {
    landlock_path_beneath_attr rule = {.allowed_access = rights, .parent_fd = fd};
    syscall(SYS_landlock_add_rule, rules.get(), LANDLOCK_RULE_PATH_BENEATH, &rule, 0);
  };
  constexpr uint64_t kRun = LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_EXECUTE;
  permit(program_fd, kRun);
  // Not all of /usr: /usr/local/etc and /usr/local/var may hold keys and data.
  for (const char* path :
       {"/bin", "/lib", "/lib64", "/usr/bin", "/usr/lib", "/usr/lib64", "/usr/share",
        "/usr/local/bin", "/usr/local/lib", "/usr/local/share", "/etc/perl"})
    permit(OwnedFd(open(path, O_PATH | O_CLOEXEC)).get(), kRun | LANDLOCK_ACCESS_FS_READ_DIR);
  for (const char* path : {"/etc/ld.so.cache", "/dev/null", "/dev/urandom"})
    permit(OwnedFd(open(path, O_PATH | O_CLOEXEC)).get(), LANDLOCK_ACCESS_FS_READ_FILE);
  return rules;
}

}  // namespace kvd::mapreduce
