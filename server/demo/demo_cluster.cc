#include "server/demo/demo_cluster.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <sstream>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace kvd::demo {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

std::string TextOf(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return std::string(absl::StripTrailingAsciiWhitespace(text.str()));
}

// Whether `kvctl group list` shows the controller and a data group, each on all stores.
bool AreReplicated(const std::string& groups) {
  int replicated = 0;
  for (absl::string_view line : absl::StrSplit(groups, '\n')) {
    std::vector<std::string> columns = absl::StrSplit(line, ' ', absl::SkipEmpty());
    if (columns.size() < 3 || columns[1] != "serving") continue;
    std::sort(columns[2].begin(), columns[2].end());  // the stores are in any order
    replicated += columns[2] == ",,123" ? 1 : 0;
  }
  return replicated >= 2;
}

}  // namespace

DemoCluster::~DemoCluster() {
  for (Store& store : stores_) store.process.reset();
  std::error_code error;
  if (!folder_.empty()) std::filesystem::remove_all(folder_, error);
  if (error) std::cerr << "kvd demo: cannot remove " << folder_ << ": " << error.message() << "\n";
}

std::string DemoCluster::PathOf(size_t index, const char* suffix) const {
  return folder_ / absl::StrCat("store-", index + 1, suffix);
}

std::string DemoCluster::addresses() const {
  return absl::StrCat(stores_[0].address, ",", stores_[1].address, ",", stores_[2].address);
}

// All sockets stay open until the end, so that the kernel chooses different ports.
absl::Status DemoCluster::ChooseAddresses() {
  std::vector<int> sockets;
  absl::Status status;
  for (Store& store : stores_) {
    for (std::string* chosen : {&store.address, &store.http_address}) {
      int fd = sockets.emplace_back(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
      sockaddr_in address{.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
      socklen_t length = sizeof address;
      auto* generic = reinterpret_cast<sockaddr*>(&address);
      if (bind(fd, generic, length) != 0 || getsockname(fd, generic, &length) != 0)
        status.Update(absl::ErrnoToStatus(errno, "cannot listen on 127.0.0.1"));
      *chosen = absl::StrCat("127.0.0.1:", ntohs(address.sin_port));
    }
  }
  for (int fd : sockets) close(fd);
  return status;
}

absl::StatusOr<std::string> DemoCluster::Run(std::vector<std::string> command) {
  const std::string log = folder_ / "command.log";
  unlink(log.c_str());
  auto process = ChildProcess::Start(std::move(command), {.log = log});
  if (!process.ok()) return process.status();
  while (!(*process)->Poll()) {
    if (!signals_->Pause(milliseconds(5))) return absl::CancelledError();
    if (absl::Status stores = CheckStores(); !stores.ok()) return stores;
  }
  if ((*process)->Poll() != 0) return absl::UnavailableError(TextOf(log));
  return TextOf(log);
}

absl::StatusOr<std::string> DemoCluster::Kvctl(std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), {programs_ / "kvctl", "--connect", addresses()});
  return Run(std::move(arguments));
}

absl::Status DemoCluster::StartStore(size_t index) {
  Store& store = stores_[index];
  // One data group on any machine, and a small disk reserve: the folder may be in memory.
  auto process = ChildProcess::Start(
      {programs_ / "kvd", "--data-dir", PathOf(index), "--listen", store.address, "--http-listen",
       store.http_address, "--join", addresses(), "--cores=2", "--write-buffer-mb=4",
       "--disk-reserve-mb=96", "--pipe-program=python3=/usr/bin/python3"},
      {.log = PathOf(index, ".log")});
  if (!process.ok()) return process.status();
  store.process = *std::move(process);
  store.exited.reset();
  std::ofstream(PathOf(index, ".pid")) << store.process->pid() << "\n";
  return absl::OkStatus();
}

absl::Status DemoCluster::CheckStores() {
  for (size_t i = 0; i < stores_.size(); ++i) {
    if (stores_[i].process == nullptr || !stores_[i].process->Poll()) continue;
    return absl::InternalError(
        absl::StrCat("store ", i + 1, " has exited; its log:\n", TextOf(PathOf(i, ".log"))));
  }
  return absl::OkStatus();
}

absl::Status DemoCluster::AwaitReplicas() {
  const auto deadline = steady_clock::now() + std::chrono::seconds(60);
  while (signals_->Pause(milliseconds(50))) {
    auto groups = Kvctl({"group", "list"});
    if (groups.ok() ? AreReplicated(*groups) : !absl::IsUnavailable(groups.status()))
      return groups.status();
    if (steady_clock::now() < deadline) continue;
    return absl::DeadlineExceededError(
        absl::StrCat("the groups were not replicated within 60 s:\n",
                     groups.value_or(std::string(groups.status().message()))));
  }
  return absl::CancelledError();
}

absl::Status DemoCluster::Start() {
  const char* parent = std::getenv("TMPDIR");
  std::string folder = parent != nullptr && *parent != '\0' ? parent : "/tmp";
  const std::string failure = "cannot create a folder in " + folder + " (set TMPDIR)";
  if (mkdtemp(folder.append("/kvd-demo-XXXXXX").data()) == nullptr)
    return absl::ErrnoToStatus(errno, failure);
  folder_ = std::filesystem::absolute(folder);
  std::error_code unknown;
  if (uint64_t free_mb = std::filesystem::space(folder_, unknown).available >> 20;
      free_mb < kFolderMebibytes) {
    return absl::ResourceExhaustedError(absl::StrCat(
        folder_.parent_path().string(), " has ", free_mb, " MiB free, and the demo needs ",
        kFolderMebibytes, " MiB: set TMPDIR to another folder"));
  }
  absl::Status status = ChooseAddresses();
  if (status.ok()) status = Run({programs_ / "kvd", "--found", "--data-dir", PathOf(0)}).status();
  // Stores are numbered in the order in which they join: each must match its files.
  for (size_t i = 0; i < stores_.size() && status.ok(); ++i) {
    status = StartStore(i);
    while (status.ok() && !absl::StrContains(TextOf(PathOf(i, ".log")), "serving address"))
      status = signals_->Pause(milliseconds(5)) ? CheckStores() : absl::CancelledError();
  }
  return status.ok() ? AwaitReplicas() : status;
}

absl::Status DemoCluster::RestartStores() {
  absl::Status status;
  for (size_t i = 0; i < stores_.size(); ++i) {
    Store& store = stores_[i];
    if (!store.process->Poll()) continue;
    if (!store.exited) {
      store.exited = steady_clock::now();
      // Its pid may be reused by an unrelated process.
      unlink(PathOf(i, ".pid").c_str());
    }
    if (steady_clock::now() >= *store.exited + kRestartDelay) status.Update(StartStore(i));
  }
  return status;
}

}  // namespace kvd::demo
