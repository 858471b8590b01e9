// The example programs in other languages, against real stores: what each does is done exactly
// once, though the leader is killed meanwhile.
#include <signal.h>
#include <sys/wait.h>

#include <algorithm>
#include <numeric>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "gtest/gtest.h"
#include "tests/cluster/harness/mini_cluster.h"
#include "tests/paths.h"

namespace kvd {
namespace {

const std::string kSource = SourcePath(".");
constexpr int kSteps = 300;

Finished Shell(const std::string& line, int seconds = 60) {
  return RunProgram({"/bin/sh", "-c", line}, seconds);
}

std::vector<int> LinesOf(const std::string& path) {
  std::vector<int> lines;
  for (absl::string_view line : absl::StrSplit(ReadAll(path), '\n', absl::SkipEmpty())) {
    int n = 0;
    EXPECT_TRUE(absl::SimpleAtoi(line, &n)) << line;
    lines.push_back(n);
  }
  return lines;
}

// `program` is given the stores, a key and the number of steps.
void ExpectToCount(const std::vector<std::string>& program) {
  MiniCluster cluster(3);
  ScratchDirectory directory;
  std::string output = directory.path() + "/output";
  std::vector<std::string> words = program;
  words.insert(words.end(), {cluster.Addresses(), "visits", absl::StrCat(kSteps)});
  pid_t pid = Spawn(words, output);
  auto counted = [&](size_t steps) { return LinesOf(output).size() >= steps; };
  ASSERT_TRUE(MiniCluster::Await([&] { return counted(kSteps / 10) || IsEnding(pid); }));
  int leader = cluster.Leader();
  ASSERT_NE(leader, 0);
  cluster.Kill(leader);
  EXPECT_TRUE(MiniCluster::Await([&] { return IsEnding(pid); }, 60));
  int status = 0;
  waitpid(pid, &status, 0);
  EXPECT_EQ(ExitCode(status), 0) << ReadAll(output);
  std::vector<int> expected(kSteps);
  std::iota(expected.begin(), expected.end(), 1);
  EXPECT_EQ(LinesOf(output), expected);
}

constexpr char kPython[] = "/usr/bin/python3";

// How a Python program is run that has the protocol's modules; empty if that can't be.
std::vector<std::string> PythonWithProtocol(const std::string& directory) {
  if (Shell(absl::StrCat(kPython, " -c 'import grpc, google.protobuf'")).exit_code != 0) return {};
  // The generated code must fit the system's Python packages.
  Finished made =
      Shell(absl::StrCat("PATH=/usr/bin:$PATH; protoc -I ", kSource,
                         "/proto --python_out=", directory, " --grpc_python_out=", directory,
                         " --plugin=protoc-gen-grpc_python=$(command -v grpc_python_plugin)",
                         " kvd/v1/common.proto kvd/v1/kv.proto"));
  EXPECT_EQ(made.exit_code, 0) << made.output;
  return {"/usr/bin/env", "PYTHONPATH=" + directory, kPython};
}

TEST(Languages, Python) {
  ScratchDirectory directory;
  std::vector<std::string> program = PythonWithProtocol(directory.path());
  if (program.empty()) GTEST_SKIP() << "python3-grpcio is missing: deploy/install-packages.sh test";
  program.push_back(kSource + "/client/examples/python/counter.py");
  ExpectToCount(program);
}

// One program moves amounts between keys, two at a time of it, and another one watches a key.
TEST(Languages, PythonTransactionsAndWatches) {
  ScratchDirectory directory;
  std::vector<std::string> python = PythonWithProtocol(directory.path());
  if (python.empty()) GTEST_SKIP() << "python3-grpcio is missing: deploy/install-packages.sh test";
  MiniCluster cluster(3);
  auto run = [&](const std::string& name, const std::vector<std::string>& arguments,
                 const std::string& output) {
    std::vector<std::string> words = python;
    words.insert(words.end(), {kSource + "/client/examples/python/" + name, cluster.Addresses()});
    words.insert(words.end(), arguments.begin(), arguments.end());
    return Spawn(words, directory.path() + "/" + output);
  };
  auto client = cluster.Connect();
  pid_t watching = run("watch.py", {"from"}, "watched");
  auto watched = [&] { return LinesOf(directory.path() + "/watched"); };
  ASSERT_TRUE(MiniCluster::Await([&] {
    EXPECT_TRUE(client->Put("from", "200").ok());
    return !watched().empty();
  }));
  std::vector<pid_t> moving = {run("transfer.py", {"from", "to", "100"}, "one"),
                               run("transfer.py", {"from", "to", "100"}, "other")};
  ASSERT_TRUE(MiniCluster::Await([&] { return LinesOf(directory.path() + "/one").size() > 10; }));
  cluster.Kill(cluster.Leader());
  for (pid_t pid : moving) {
    int status = 0;
    waitpid(pid, &status, 0);
    EXPECT_EQ(ExitCode(status), 0)
        << ReadAll(directory.path() + "/one") << ReadAll(directory.path() + "/other");
  }
  EXPECT_EQ((*client->Get("from"))->bytes, "0");
  EXPECT_EQ((*client->Get("to"))->bytes, "200");
  EXPECT_TRUE(MiniCluster::Await([&] { return watched().back() == 0; }));
  std::vector<int> values = watched();
  values.erase(values.begin(), std::find(values.begin(), values.end(), 199));
  std::vector<int> expected(200);
  std::iota(expected.rbegin(), expected.rend(), 0);
  EXPECT_EQ(values, expected);
  kill(watching, SIGKILL);
  waitpid(watching, nullptr, 0);
}

TEST(Languages, Node) {
  // Kept from run to run.
  std::string directory = BuildPath("node");
  Finished installed =
      Shell(absl::StrCat(
                "mkdir -p ", directory, " && cd ", directory, " && cp ", kSource,
                "/client/examples/node/counter.mjs . && { [ -d node_modules/protobufjs ] || "
                "npm install --no-audit --no-fund @grpc/grpc-js @grpc/proto-loader protobufjs; }"),
            120);
  if (installed.exit_code != 0)
    GTEST_SKIP() << "npm can't install what the program needs: " << installed.output;
  ExpectToCount(
      {"/usr/bin/env", "KVD_PROTO=" + kSource + "/proto", "node", directory + "/counter.mjs"});
}

}  // namespace
}  // namespace kvd
