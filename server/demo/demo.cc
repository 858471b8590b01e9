#include "server/demo/demo.h"

#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "server/demo/demo_cluster.h"
#include "server/demo/light_load.h"
#include "server/demo/sample_data.h"

namespace kvd::demo {
namespace {

constexpr const char* kHelp =
    R"(Start a temporary cluster of three stores with sample data, and a shell for trying it.
Usage: kvd demo [--load]

Options:
  -h,--help   Print this help message and exit
  --load      Send about 30 requests a second to keys under load/

The stores listen on free loopback ports and keep their data in a new folder in $TMPDIR or /tmp,
which needs 400 MiB. The folder is removed when the shell exits. The exit code is the shell's.
)";

constexpr const char* kSuggestions = R"(
  1. Write and read     kvctl put greeting hello && kvctl get greeting
  2. Change two keys    printf 'incr sold/mug\nincr cents 750\nget cents\n' | kvctl txn
  3. Query with SQL     kvctl sql 'SELECT shop, sum(amount) FROM sales GROUP BY shop ORDER BY 2 DESC'
  4. Run a job          kvctl job run word-count --input prefix:reviews/
  5. Kill a store       kill -9 $(cat "$KVD_DEMO/store-1.pid") && kvctl put still up && kvctl status
)";

// The user's settings for a real cluster must not reach the demo's programs.
void ClearSettings() {
  std::vector<std::string> names = {"NOTIFY_SOCKET", "ENV", "BASH_ENV", "PROMPT_COMMAND"};
  for (char** entry = environ; *entry != nullptr; ++entry) {
    std::string_view text = *entry;
    if (text.starts_with("KVD_") || text.starts_with("KVCTL_"))
      names.emplace_back(text.substr(0, text.find('=')));
  }
  for (const std::string& name : names) unsetenv(name.c_str());
}

void SetEnvironment(const DemoCluster& cluster, std::filesystem::path programs) {
  // An entry of PATH can't contain a colon.
  if (programs.native().find(':') != std::string::npos) {
    std::error_code ignored;
    std::filesystem::create_directory_symlink(programs, cluster.folder() / "bin", ignored);
    programs = cluster.folder() / "bin";
  }
  const char* path = std::getenv("PATH");
  setenv("PATH",
         absl::StrCat(programs.string(), ":", path != nullptr ? path : "/usr/bin:/bin").c_str(), 1);
  setenv("KVD_HTTP", ("http://" + cluster.http_address()).c_str(), 1);
  setenv("KVCTL_CONNECT", cluster.addresses().c_str(), 1);
  setenv("KVD_DEMO", cluster.folder().c_str(), 1);
  setenv("HISTFILE", (cluster.folder() / "history").c_str(), 1);
  setenv("PS1", "kvd-demo> ", 1);
}

absl::Status ImportSamples(DemoCluster* cluster) {
  const std::string table = cluster->folder() / "sales.csv";
  const std::string text = cluster->folder() / "reviews.txt";
  if (!(std::ofstream(table) << SalesTable() << std::flush) ||
      !(std::ofstream(text) << Reviews() << std::flush))
    return absl::ErrnoToStatus(errno, "cannot write in " + cluster->folder().string());
  auto done = cluster->Kvctl({"import", table, "--prefix=sales/", "--key=order"});
  if (done.ok()) done = cluster->Kvctl({"import", text, "--prefix=reviews/", "--format=text"});
  return done.status();
}

void PrintWelcome(const DemoCluster& cluster, bool load) {
  std::cout << "Three stores run at " << cluster.addresses() << ".\n"
            << "Data: the table sales/ and the text reviews/. Files and logs: "
            << cluster.folder().string() << "\nConsole: http://" << cluster.http_address()
            << "/\nMetrics: http://" << cluster.http_address()
            << "/metrics\n\nFive things to try:\n"
            << kSuggestions << "\nA killed store is restarted after " << kRestartDelay.count()
            << " s." << (load ? " `kvctl watch load/` and `kvctl top` show the load." : "")
            << "\n`exit` stops the stores and deletes their data.\n"
            << std::endl;
}

// Returns the shell's exit code.
absl::StatusOr<int> RunShell(DemoCluster* cluster, LightLoad* load, StopSignals* signals) {
  // Without startup files: they could point kvctl at another cluster.
  std::vector<std::string> command = {"/bin/bash", "--norc"};
  if (access(command[0].c_str(), X_OK) != 0) command = {"/bin/sh"};
  auto shell = ChildProcess::Start(command, {});
  if (!shell.ok()) return shell.status();
  signals->IgnoreKeyboard();
  constexpr std::chrono::milliseconds kTick{100};
  absl::Status status;
  while (status.ok()) {
    if (std::optional<int> code = (*shell)->Poll()) return *code;
    load->Step();
    status = signals->Pause(kTick) ? cluster->RestartStores() : absl::CancelledError();
  }
  (*shell)->Signal(SIGHUP);
  for (int tick = 0; tick < 10 && !(*shell)->Poll(); ++tick) signals->Pause(kTick);
  return status;
}

absl::StatusOr<int> Demonstrate(bool with_load, StopSignals* signals) {
  std::error_code error;
  const auto programs = std::filesystem::read_symlink("/proc/self/exe", error).parent_path();
  if (error) return absl::NotFoundError("/proc/self/exe: " + error.message());
  if (access((programs / "kvctl").c_str(), X_OK) != 0)
    return absl::ErrnoToStatus(errno,
                               "kvctl must be in the same directory as kvd, " + programs.string());
  ClearSettings();
  DemoCluster cluster(programs, signals);
  absl::Status status = cluster.Start();
  if (status.ok()) status = ImportSamples(&cluster);
  if (!status.ok()) return status;
  SetEnvironment(cluster, programs);
  LightLoad load;
  if (with_load) status = load.Start(programs / "kvctl", cluster.folder() / "load.log");
  if (!status.ok()) return status;
  PrintWelcome(cluster, with_load);
  return RunShell(&cluster, &load, signals);
}

}  // namespace

int RunDemo(const std::vector<std::string>& arguments) {
  for (const std::string& argument : arguments) {
    if (argument == "--load") continue;
    if (argument == "--help" || argument == "-h") return (std::cout << kHelp) ? 0 : 1;
    std::cerr << "kvd demo: unknown argument " << argument << "\nRun kvd demo --help.\n";
    return 2;
  }
  StopSignals signals;
  absl::StatusOr<int> code = Demonstrate(/*with_load=*/!arguments.empty(), &signals);
  if (signals.received() != 0) return 128 + signals.received();
  if (!code.ok()) std::cerr << "kvd demo: " << code.status().message() << "\n";
  return code.value_or(1);
}

}  // namespace kvd::demo
