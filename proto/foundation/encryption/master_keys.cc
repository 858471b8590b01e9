#include "proto/foundation/encryption/master_keys.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstring>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "proto/foundation/encoding/hex.h"
#include "proto/foundation/runtime/durable_file.h"

namespace kvd {
namespace {

using KeyClock = std::chrono::steady_clock;

// Reads and closes `fd`. Stops at the deadline, at an error and after 64 KiB.
std::string ReadKeyText(int fd, KeyClock::time_point deadline) {
  constexpr int kPollMs = 100;
  std::string text(64 << 10, '\0');
  size_t size = 0;
  while (size < text.size() && KeyClock::now() < deadline) {
    pollfd readable = {fd, POLLIN, 0};
    if (poll(&readable, 1, kPollMs) <= 0) continue;
    ssize_t got = read(fd, text.data() + size, text.size() - size);
    if (got <= 0) break;
    size += static_cast<size_t>(got);
  }
  close(fd);
  return text.substr(0, size);
}

// Returns the process ID; 0, with errno, if it fails. A process group of its own can be killed as a
// whole, but cannot prompt on the terminal.
pid_t SpawnShell(const std::string& command, int output, bool own_group) {
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setflags(&attributes, own_group ? POSIX_SPAWN_SETPGROUP : 0);
  const char* words[] = {"sh", "-c", command.c_str(), nullptr};
  pid_t child = 0;
  int error =
      posix_spawn(&child, "/bin/sh", &actions, &attributes, const_cast<char**>(words), environ);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&actions);
  errno = error;
  return error == 0 ? child : 0;
}

absl::StatusOr<std::string> RunKeyCommand(const std::string& flag, const KeySource& source) {
  const bool limited = source.timeout.count() != 0;
  const KeyClock::time_point deadline =
      limited ? KeyClock::now() + source.timeout : KeyClock::time_point::max();
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return FileError(flag);
  pid_t child = SpawnShell(source.command, ends[1], limited);
  absl::Status spawned = child == 0 ? FileError(flag) : absl::OkStatus();
  close(ends[1]);
  std::string text = ReadKeyText(ends[0], deadline);
  if (!spawned.ok()) return spawned;
  int status = -1;
  while (waitpid(child, &status, WNOHANG) == 0) {
    if (KeyClock::now() >= deadline) {
      kill(-child, SIGKILL);
      waitpid(child, &status, 0);
      return absl::UnavailableError(
          absl::StrCat(flag, " has not finished within ", source.timeout.count(), " s"));
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  if (status == 0) return text;
  return absl::UnavailableError(
      absl::StrCat(flag, " has failed",
                   WIFEXITED(status) ? absl::StrCat(" with exit code ", WEXITSTATUS(status)) : ""));
}

absl::StatusOr<std::string> ReadKeyFile(const std::string& flag, const std::string& file) {
  int fd = open(file.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return FileError(flag);
  return ReadKeyText(fd, KeyClock::time_point::max());
}

}  // namespace

absl::StatusOr<std::vector<Key256>> ReadMasterKeys(const KeySource& source) {
  std::vector<Key256> keys;
  if (source.file.empty() && source.command.empty()) return keys;
  std::string flag =
      source.flag_prefix + (source.file.empty() ? "-command" : "-file " + source.file);
  auto text = source.file.empty() ? RunKeyCommand(flag, source) : ReadKeyFile(flag, source.file);
  if (!text.ok()) return text.status();
  bool valid = true;
  for (absl::string_view key : absl::StrSplit(absl::StripPrefix(*text, "\xef\xbb\xbf"),
                                              absl::ByAnyChar(" \t\r\n"), absl::SkipEmpty())) {
    std::optional<std::string> decoded = FromHex({key.data(), key.size()});
    valid = valid && decoded && decoded->size() == sizeof(Key256);
    if (valid) std::memcpy(keys.emplace_back().data(), decoded->data(), sizeof(Key256));
  }
  if (valid && !keys.empty()) return keys;
  return absl::InvalidArgumentError(
      flag + " must provide 64 hexadecimal digits per line, as printed by openssl rand -hex 32");
}

}  // namespace kvd
