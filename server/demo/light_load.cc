#include "server/demo/light_load.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cerrno>

#include "absl/strings/str_cat.h"

namespace kvd::demo {

LightLoad::~LightLoad() {
  if (pipe_ >= 0) close(pipe_);
}

absl::Status LightLoad::Start(const std::filesystem::path& kvctl,
                              const std::filesystem::path& log) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return absl::ErrnoToStatus(errno, "pipe");
  pipe_ = ends[1];
  auto shell = ChildProcess::Start({kvctl, "shell"}, {.log = log, .input = ends[0]});
  close(ends[0]);
  if (!shell.ok()) return shell.status();
  shell_ = *std::move(shell);
  return absl::OkStatus();
}

void LightLoad::Step() {
  int unread = 0;
  if (shell_ == nullptr || ioctl(pipe_, FIONREAD, &unread) != 0 || unread > 0) return;
  const std::string key = absl::StrCat("load/sensor-", steps_ % 10);
  const std::string lines =
      absl::StrCat("put ", key, " ", steps_, "\nget ", key, "\nincr load/readings\n");
  if (write(pipe_, lines.data(), lines.size()) > 0) ++steps_;
}

}  // namespace kvd::demo
