// Where a store listens: a port, an address or a name that does not fit ends its start with one
// line that names the flag, before it joins, founds or writes anything; what fits works. And
// signals.
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <optional>

#include "absl/strings/str_cat.h"
#include "client/tools/admin/cluster_client.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/closed_port.h"
#include "tests/cluster/harness/mini_cluster.h"

namespace kvd {
namespace {

namespace fs = std::filesystem;
using testing::HasSubstr;
using testing::StartsWith;

std::string At(int port) { return absl::StrCat("127.0.0.1:", port); }

Finished RunKvd(std::vector<std::string> words) {
  words.insert(words.begin(), KvdPath());
  return RunProgram(words, 30);
}

// A store of its own, ended with the test.
class Store {
 public:
  Store(const ScratchDirectory& scratch, const std::string& name, std::vector<std::string> flags)
      : log_(scratch.path() + "/" + name + ".log") {
    std::vector<std::string> words = {KvdPath(), "--data-dir", scratch.path() + "/" + name,
                                      "--cores", "1"};
    words.insert(words.end(), flags.begin(), flags.end());
    pid_ = Spawn(words, log_);
  }
  ~Store() {
    if (pid_ != 0) (void)End(SIGKILL);
  }
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  void Signal(int signal) const { kill(pid_, signal); }
  // Its exit code; nothing if it still runs after 20 s.
  std::optional<int> End(int signal) {
    kill(pid_, signal);
    int status = 0;
    if (!MiniCluster::Await([&] { return waitpid(pid_, &status, WNOHANG) == pid_; }, 20))
      return std::nullopt;
    pid_ = 0;
    return ExitCode(status);
  }
  bool AwaitLog(const std::string& text) const {
    return MiniCluster::Await([&] { return Log().find(text) != std::string::npos; }, 30);
  }
  std::string Log() const { return ReadAll(log_); }

 private:
  const std::string log_;
  pid_t pid_ = 0;
};

// It joined, was given replicas, and then aborted with "assertion failed: queue.num_items() == 0".
TEST(Listen, APortThatIsTakenIsNamedBeforeAnythingIsJoined) {
  MiniCluster cluster(1);
  ScratchDirectory scratch;
  std::string data = scratch.path() + "/data";
  auto join = [&](std::vector<std::string> flags) {
    flags.insert(flags.end(), {"--data-dir", data, "--join", cluster.Address(1)});
    Finished finished = RunKvd(flags);
    EXPECT_EQ(finished.exit_code, 1) << finished.output;
    EXPECT_EQ(std::count(finished.output.begin(), finished.output.end(), '\n'), 1)
        << finished.output;
    EXPECT_FALSE(fs::exists(data));
    return finished.output;
  };
  // The cluster's own store has both.
  EXPECT_THAT(join({"--listen", cluster.Address(1)}),
              StartsWith("kvd: --listen " + cluster.Address(1) +
                         " cannot be used: Address already in use; "));
  std::string free = At(FreePortPair());
  EXPECT_THAT(join({"--listen", free, "--http-listen", cluster.HttpAddress(1)}),
              StartsWith("kvd: --http-listen " + cluster.HttpAddress(1) +
                         " can't be used: Address already in use; "));
  // The port after --listen, which nobody named: the line says what to do about it.
  int port = FreePortPair();
  ClosedPort next(port + 1);
  EXPECT_THAT(join({"--listen", At(port)}),
              StartsWith("kvd: --http-listen " + next.address() + " (the port after --listen"));
  EXPECT_THAT(join({"--listen", "192.0.2.1:7480"}),
              StartsWith("kvd: --listen 192.0.2.1:7480 cannot be used: Cannot assign requested "
                         "address; use an address of this machine"));
  client::ClusterClient client({cluster.Address(1)}, std::chrono::seconds(5));
  EXPECT_EQ(client.Members()->stores_size(), 1);
}

TEST(Listen, AddressesThatCanBeNoneAreExplained) {
  struct Case {
    std::vector<std::string> flags;
    const char* says;
  };
  ScratchDirectory scratch;
  for (const Case& c : {
           Case{{"--listen", "127.0.0.1"}, "--listen 127.0.0.1 is not HOST:PORT with a port"},
           Case{{"--listen", "127.0.0.1:0"}, "with a port from 1 to 65535"},
           Case{{"--listen", "127.0.0.1:70000"}, "with a port from 1 to 65535"},
           Case{{"--listen", "127.0.0.1: 7480"}, "it contains whitespace"},
           Case{{"--listen", "::1:7480"}, "in brackets, as in [::1]:7480"},
           Case{{"--listen", "127.0.0.1:65535"}, "leaves no next port for HTTP"},
           Case{{"--listen", "[::]:7480"}, "--listen [::]:7480 needs --advertise HOST:PORT"},
           Case{{"--advertise", "0.0.0.0:7480"}, "--advertise 0.0.0.0:7480 is a wildcard address"},
           Case{{"--http-listen", "127.0.0.1:7480"},
                "--http-listen 127.0.0.1:7480 is the port of --listen 127.0.0.1:7480"},
           Case{{"--join", "a:1,b"}, "--join b is not HOST:PORT"},
       }) {
    std::vector<std::string> words = c.flags;
    words.insert(words.end(), {"--data-dir", scratch.path() + "/data"});
    Finished finished = RunKvd(words);
    EXPECT_EQ(finished.exit_code, 2) << finished.output;
    EXPECT_THAT(finished.output, HasSubstr(c.says));
    EXPECT_FALSE(fs::exists(scratch.path() + "/data"));
  }
}

TEST(Listen, Ipv6Works) {
  int first = FreePortPair(), second = FreePortPair();
  std::string one = absl::StrCat("[::1]:", first), two = absl::StrCat("[::1]:", second);
  ScratchDirectory scratch;
  Store founder(scratch, "1", {"--listen", one});
  ASSERT_TRUE(founder.AwaitLog("serving address=" + one)) << founder.Log();
  // On every address, also those of IPv4.
  Store joiner(
      scratch, "2",
      {"--listen", absl::StrCat("[::]:", second), "--advertise", two, "--join", one, "--insecure"});
  ASSERT_TRUE(joiner.AwaitLog("serving address=" + two)) << joiner.Log();
  for (const std::string& at : {one, two, At(second)}) {
    Finished put = RunProgram({KvctlPath(), "--connect", at, "put", "k", at});
    EXPECT_EQ(put.exit_code, 0) << put.output;
  }
  Finished got = RunProgram({"/usr/bin/env", "KVCTL_CONNECT=" + one, KvctlPath(), "get", "k"});
  EXPECT_EQ(got.output, At(second));
  ClientOptions options;
  options.addresses = {two};
  auto client = Client::Connect(options);
  ASSERT_TRUE(client.ok()) << client.status();
  EXPECT_EQ((*(*client)->Get("k"))->bytes, At(second));
  std::string health;  // looked at once a second
  EXPECT_TRUE(MiniCluster::Await([&] {
    health =
        RunProgram({"/usr/bin/curl", "-sg", absl::StrCat("http://[::1]:", first + 1, "/healthz")})
            .output;
    return health == "serving\n";
  })) << health;
  client::ClusterClient cluster({one}, std::chrono::seconds(5));
  EXPECT_EQ(cluster.Members()->stores_size(), 2);
}

// A terminal that closed, or a tool that rotates logs, ended a store without a word.
TEST(Signals, OnlyThoseThatMeanTheEndEndAStore) {
  std::string address = At(FreePortPair());
  ScratchDirectory scratch;
  for (int last : {SIGQUIT, SIGINT, SIGTERM}) {
    Store store(scratch, std::to_string(last), {"--listen", address});
    ASSERT_TRUE(store.AwaitLog("serving address=")) << store.Log();
    for (int signal : {SIGHUP, SIGUSR1, SIGUSR2, SIGPIPE, SIGALRM}) store.Signal(signal);
    EXPECT_TRUE(store.AwaitLog("SIGHUP: reopened the log")) << store.Log();
    Finished put = RunProgram({KvctlPath(), "--connect", address, "put", "k", "v"});
    EXPECT_EQ(put.exit_code, 0) << put.output;
    EXPECT_EQ(store.End(last), 0) << store.Log();
    EXPECT_THAT(store.Log(), HasSubstr("stopped"));
  }
}

// Told to end while it waits to be let in, at its first start and after its log was lost: then its
// loop is there already, and the same assertion failed.
TEST(Signals, AStoreThatWaitsToJoinEndsWhenToldTo) {
  ClosedPort nobody;
  ScratchDirectory scratch;
  std::string address = At(FreePortPair());
  Store joiner(scratch, "1", {"--listen", address, "--join", nobody.address()});
  ASSERT_TRUE(joiner.AwaitLog("trying again")) << joiner.Log();
  EXPECT_EQ(joiner.End(SIGTERM), 0) << joiner.Log();

  MiniCluster cluster(3);
  cluster.Terminate(3);
  cluster.Kill(1);
  cluster.Kill(2);
  fs::remove_all(cluster.DataDir(3) + "/raft");
  cluster.Launch(3);
  ASSERT_TRUE(MiniCluster::Await(
      [&] { return cluster.Log(3).find("trying again") != std::string::npos; }, 30))
      << cluster.Log(3);
  EXPECT_EQ(cluster.Terminate(3), 0) << cluster.Log(3);
}

}  // namespace
}  // namespace kvd
