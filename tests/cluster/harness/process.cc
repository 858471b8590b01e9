#include "tests/cluster/harness/process.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <thread>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "tests/paths.h"
#include "tests/scratch_directory.h"

namespace kvd {

std::string KvdPath() {
  const char* other = std::getenv("KVD_PROGRAM");
  return other != nullptr ? other : BuildPath("bin/kvd");
}
std::string KvctlPath() { return BuildPath("bin/kvctl"); }
std::vector<std::string> LoopFlags() {
  const char* loops = std::getenv("KVD_TEST_LOOPS");
  return loops == nullptr ? std::vector<std::string>() : std::vector<std::string>{"--loops", loops};
}

std::vector<std::string> Unprivileged(std::vector<std::string> words) {
  if (geteuid() != 0 || words[0] != KvdPath()) return words;
  // Without the last flag, access() would ignore the capability.
  words.insert(words.begin(), {"/usr/bin/setpriv", "--reuid=54320", "--regid=54320",
                               "--clear-groups", "--inh-caps=-all,+dac_override",
                               "--ambient-caps=+dac_override", "--securebits=+no_setuid_fixup"});
  return words;
}

pid_t Spawn(const std::vector<std::string>& words, const std::string& output_path,
            const std::string& input_path) {
  pid_t pid = fork();
  if (pid != 0) return pid;
  int out = open(output_path.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0644);
  int in = open(input_path.c_str(), O_RDONLY);
  dup2(in, 0);
  dup2(out, 1);
  dup2(out, 2);
  std::vector<char*> argv;
  argv.reserve(words.size() + 1);
  for (const std::string& word : words) argv.push_back(const_cast<char*>(word.c_str()));
  argv.push_back(nullptr);
  execv(argv[0], argv.data());
  _exit(127);
}

int ExitCode(int wait_status) {
  return WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : -WTERMSIG(wait_status);
}

Finished RunProgram(const std::vector<std::string>& words, int seconds, const std::string& input) {
  ScratchDirectory scratch;
  std::string out = scratch.path() + "/out";
  std::string in = scratch.path() + "/in";
  std::ofstream(in, std::ios::binary) << input;
  pid_t pid = Spawn(words, out, in);
  Finished finished;
  auto end = std::chrono::steady_clock::now() + std::chrono::seconds(seconds);
  int status = 0;
  while (waitpid(pid, &status, WNOHANG) == 0) {
    if (std::chrono::steady_clock::now() > end) {
      kill(pid, SIGKILL);
      waitpid(pid, &status, 0);
      break;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  finished.exit_code = ExitCode(status);
  finished.output = ReadAll(out);
  return finished;
}

bool IsEnding(pid_t pid) {
  constexpr uint64_t kKillBit = uint64_t{1} << (SIGKILL - 1);
  for (absl::string_view line :
       absl::StrSplit(ReadAll(absl::StrCat("/proc/", pid, "/status")), '\n')) {
    std::vector<std::string> words =
        absl::StrSplit(line, absl::ByAnyChar("\t "), absl::SkipEmpty());
    if (words.size() < 2) continue;
    if (words[0] == "State:" && (words[1] == "Z" || words[1] == "X")) return true;
    uint64_t pending = 0;
    if (words[0] == "ShdPnd:" && absl::SimpleHexAtoi(words[1], &pending) &&
        (pending & kKillBit) != 0)
      return true;
  }
  // The ninth field: flags of the kernel, among them that it exits. The second may hold spaces.
  constexpr uint64_t kExiting = 4;
  std::string stat = ReadAll(absl::StrCat("/proc/", pid, "/stat"));
  std::vector<std::string> words =
      absl::StrSplit(stat.substr(stat.rfind(')') + 1), ' ', absl::SkipEmpty());
  uint64_t flags = 0;
  return words.size() > 6 && absl::SimpleAtoi(words[6], &flags) && (flags & kExiting) != 0;
}

std::vector<std::string> ClosingLines(const std::string& output) {
  std::vector<std::string> lines;
  for (absl::string_view line : absl::StrSplit(output, '\n')) {
    if (absl::StartsWith(line, "kvd: ") || absl::StrContains(line, " C ")) lines.emplace_back(line);
  }
  return lines;
}

std::string ReadAll(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  std::ostringstream text;
  text << in.rdbuf();
  return std::move(text).str();
}

}  // namespace kvd
