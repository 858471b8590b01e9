#include "tests/cluster/harness/mini_cluster.h"

#include <arpa/inet.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <thread>

#include "absl/strings/str_cat.h"
#include "client/tools/admin/cluster_client.h"
#include "gtest/gtest.h"
#include "proto/foundation/base/check.h"

namespace kvd {
namespace {

bool PortIsFree(int port) {
  int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  int yes = 1;
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  bool free = bind(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0;
  close(fd);
  return free;
}

// A port is this process's until it ends, also while the store that uses it is down: others that
// run beside it look for ports too.
bool Claim(int port) {
  int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_un name = {};
  name.sun_family = AF_UNIX;
  // In the kernel's own name space, where nothing is left behind.
  std::string text = absl::StrCat("kvd-test-port-", port);
  text.copy(name.sun_path + 1, sizeof name.sun_path - 1);
  auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + text.size());
  bool claimed = bind(fd, reinterpret_cast<sockaddr*>(&name), size) == 0;
  if (!claimed) close(fd);
  return claimed;
}

// Links a store's log into the folder that tests/tools/launch.py keeps if the test fails. The link
// fails for a restarted store, whose log is there already.
void KeepLog(const std::filesystem::path& log) {
  const char* folder = std::getenv("KVD_TEST_LOGS");
  if (folder == nullptr) return;
  const testing::TestInfo* test = testing::UnitTest::GetInstance()->current_test_info();
  std::string name =
      absl::StrCat(log.parent_path().filename().string(), "-",
                   test != nullptr ? test->name() : "shared", "-", log.filename().string());
  std::ranges::replace(name, '/', '-');
  std::ofstream(log, std::ios::app).close();
  std::error_code ignored;
  std::filesystem::create_hard_link(log, std::filesystem::path(folder) / name, ignored);
}

}  // namespace

const v1::GroupStatus* DataGroupOf(const v1::StatusResponse& status) {
  for (const v1::GroupStatus& group : status.groups()) {
    if (group.group_id() == 2) return &group;
  }
  return nullptr;
}

double MetricIn(const std::string& metrics, const std::string& name) {
  std::string lines = "\n" + metrics;
  size_t at = lines.find("\n" + name + " ");
  return at == std::string::npos ? -1 : std::stod(lines.substr(at + name.size() + 2));
}

int FreePortPair() {
  // Each test process begins at its own place. Ports from 23000 on are those of tests that have
  // fixed ones, and of the kernel. All pairs begin with an even port, so that no two overlap.
  constexpr int kFirst = 10000, kEnd = 23000;
  static int next = kFirst + (getpid() * 38) % (kEnd - kFirst);
  for (int i = 0; i < 2000; ++i) {
    next += 2;
    if (next >= kEnd) next = kFirst;
    if (PortIsFree(next) && PortIsFree(next + 1) && Claim(next)) return next;
  }
  KVD_CHECK(false);
  return 0;
}

MiniCluster::MiniCluster(int stores, std::vector<std::string> flags,
                         const std::function<void(const MiniCluster&)>& prepare)
    : flags_(std::move(flags)) {
  for (int i = 0; i < stores; ++i) stores_.push_back({{kLoopbackHost, FreePortPair(), ""}, 0});
  if (prepare) prepare(*this);
  for (int n = 1; n <= stores; ++n) {
    KVD_CHECK_MSG(Start(n), Log(n));
  }
  KVD_CHECK_MSG(Await([&] { return HasGrown(stores); }, 60),
                absl::StrCat("the groups did not grow:\n", Log(1)));
}

MiniCluster::MiniCluster(const std::vector<Place>& places) {
  for (const Place& place : places) stores_.push_back({place, 0});
}

// An even number of voters stands no more losses than the one below.
bool MiniCluster::HasGrown(int stores) const {
  int of_data = stores >= 3 ? 3 : 1;
  int of_controller = stores >= 5 ? 5 : of_data;
  client::ClusterClient cluster({Address(1)}, std::chrono::seconds(2));
  std::vector<uint64_t> leaders;
  for (int group : {1, 2}) {
    auto status = cluster.Group(static_cast<uint64_t>(group));
    if (!status.ok() || status->role() != v1::GroupStatus::LEADER || status->joint()) return false;
    int voters = 0;
    for (const auto& replica : status->replicas()) voters += replica.voter() ? 1 : 0;
    if (voters != (group == 1 ? of_controller : of_data)) return false;
    leaders.push_back(status->leader_store_id());
  }
  // While one store leads both groups, a leadership transfer is due, and it rejects requests.
  bool two_groups = stores == 3 && std::ranges::count(flags_, "--cores") == 0;
  if (two_groups && leaders[0] == leaders[1]) return false;
  return cluster.Group(0).ok();
}

MiniCluster::~MiniCluster() {
  for (int n = 1; n <= size(); ++n) {
    if (Running(n)) Kill(n);
  }
}

std::string MiniCluster::Address(int n) const {
  return absl::StrCat(stores_[Slot(n)].place.host, ":", stores_[Slot(n)].place.port);
}

std::string MiniCluster::Addresses() const {
  std::string out;
  for (int n = 1; n <= size(); ++n) absl::StrAppend(&out, n == 1 ? "" : ",", Address(n));
  return out;
}

std::string MiniCluster::HttpAddress(int n) const {
  return absl::StrCat(stores_[Slot(n)].place.host, ":", stores_[Slot(n)].place.port + 1);
}

std::string MiniCluster::DataDir(int n) const {
  const std::string& given = stores_[Slot(n)].place.data_dir;
  return given.empty() ? absl::StrCat(directory_.path(), "/store-", n) : given;
}
std::string MiniCluster::Log(int n) const { return ReadAll(LogPath(n)); }

void MiniCluster::Launch(int n) {
  std::vector<std::string> words;
  // The same number of groups on every machine.
  if (std::find(flags_.begin(), flags_.end(), "--cores") == flags_.end())
    words.insert(words.end(), {"--cores", "1"});
  for (std::string& word : LoopFlags()) words.push_back(std::move(word));
  if (n != 1 || join_always_) {
    words.push_back("--join");
    words.push_back(Addresses());
  }
  words.insert(words.end(), flags_.begin(), flags_.end());
  LaunchWith(n, words);
}

void MiniCluster::LaunchWith(int n, const std::vector<std::string>& flags,
                             std::vector<std::string> wrapper) {
  std::vector<std::string> words = std::move(wrapper);
  words.insert(words.end(), {KvdPath(), "--listen", Address(n), "--data-dir", DataDir(n)});
  words.insert(words.end(), flags.begin(), flags.end());
  KeepLog(LogPath(n));
  stores_[Slot(n)].pid = Spawn(Unprivileged(words), LogPath(n));
}

void MiniCluster::MoveAll() {
  JoinAlways();
  for (Store& store : stores_) {
    KVD_CHECK(store.pid == 0);
    store.place.port = FreePortPair();
  }
}

int MiniCluster::Add() {
  stores_.push_back({{kLoopbackHost, FreePortPair(), ""}, 0});
  KVD_CHECK_MSG(Start(size()), Log(size()));
  return size();
}

bool MiniCluster::Start(int n) {
  if (!Running(n)) Launch(n);
  Await(
      [&] {
        return Reap(n).has_value() ||
               client::ClusterClient({}, std::chrono::seconds(1)).StatusOf(Address(n)).ok();
      },
      70);
  return Running(n);
}

int MiniCluster::End(int n, int signal) {
  kill(Pid(n), signal);
  int status = 0;
  waitpid(Pid(n), &status, 0);
  stores_[Slot(n)].pid = 0;
  return ExitCode(status);
}

int MiniCluster::Kill(int n) {
  int exit_code = End(n, SIGKILL);
  // A worker that the store has just forked holds its sockets until it is scheduled, at idle
  // priority.
  const Place& place = stores_[Slot(n)].place;
  if (place.host == kLoopbackHost)
    Await([&] { return PortIsFree(place.port) && PortIsFree(place.port + 1); });
  return exit_code;
}

int MiniCluster::Terminate(int n) { return End(n, SIGTERM); }

std::optional<int> MiniCluster::Reap(int n) {
  int status = 0;
  if (waitpid(Pid(n), &status, WNOHANG) != Pid(n)) return std::nullopt;
  stores_[Slot(n)].pid = 0;
  return ExitCode(status);
}

std::optional<int> MiniCluster::AwaitEnd(int n, int seconds) {
  std::optional<int> exit_code;
  Await([&] { return (exit_code = Reap(n)).has_value(); }, seconds);
  return exit_code;
}

bool MiniCluster::Await(const std::function<bool()>& condition, int seconds) {
  using std::chrono::milliseconds;
  const auto began = std::chrono::steady_clock::now();
  while (!condition()) {
    const auto waited = std::chrono::steady_clock::now() - began;
    if (waited > std::chrono::seconds(seconds)) return false;
    // Many conditions start a program, so the pauses grow with the time that has passed.
    std::this_thread::sleep_for(
        std::min<std::chrono::nanoseconds>(milliseconds(20) + waited / 4, milliseconds(300)));
  }
  return true;
}

std::string MiniCluster::Metrics(int n) const {
  return RunProgram({"/usr/bin/curl", "-s", "http://" + HttpAddress(n) + "/metrics"}).output;
}

double MiniCluster::Metric(int n, const std::string& name) const {
  return MetricIn(Metrics(n), name);
}

int MiniCluster::Leader(int seconds) {
  int leader = 0;
  client::ClusterClient cluster({}, std::chrono::seconds(1));
  Await(
      [&] {
        uint64_t term = 0;
        for (int n = 1; n <= size(); ++n) {
          if (!Running(n)) continue;
          auto status = cluster.StatusOf(Address(n));
          const v1::GroupStatus* group = status.ok() ? DataGroupOf(*status) : nullptr;
          if (group == nullptr || group->role() != v1::GroupStatus::LEADER) continue;
          if (group->term() < term) continue;
          term = group->term();
          leader = n;
        }
        return leader != 0;
      },
      seconds);
  return leader;
}

bool MiniCluster::Converged() {
  client::ClusterClient cluster({}, std::chrono::seconds(1));
  return Await([&] {
    uint64_t applied = 0;
    for (int n = 1; n <= size(); ++n) {
      if (!Running(n)) continue;
      auto status = cluster.StatusOf(Address(n));
      if (!status.ok()) return false;
      const v1::GroupStatus* group = DataGroupOf(*status);
      if (group == nullptr) continue;
      if (applied == 0) applied = group->applied_index();
      if (group->applied_index() != applied) return false;
    }
    return applied != 0;
  });
}

std::unique_ptr<Client> MiniCluster::Connect(std::chrono::milliseconds deadline) {
  ClientOptions options;
  options.addresses.clear();
  for (int n = 1; n <= size(); ++n) options.addresses.push_back(Address(n));
  options.deadline = deadline;
  auto client = Client::Connect(options);
  KVD_CHECK(client.ok());
  return *std::move(client);
}

Finished MiniCluster::Kvctl(std::vector<std::string> words, const std::string& input) {
  words.insert(words.begin(), {KvctlPath(), "--connect", Addresses()});
  return RunProgram(words, 60, input);
}

}  // namespace kvd
