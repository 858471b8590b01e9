// Every command that kvctl and the documentation show runs as it is printed, and the list of
// commands is kvctl's own wherever it is used.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <future>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/cluster/harness/kvctl_shell.h"
#include "tests/cluster/harness/mini_cluster.h"
#include "tests/paths.h"

namespace kvd {
namespace {

using testing::AllOf;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsSupersetOf;
using testing::Not;

// The commands in a message: each ends with the line, or with a bracket or the sentence.
std::vector<std::string> CommandsIn(const std::string& text) {
  std::vector<std::string> commands;
  for (absl::string_view whole : absl::StrSplit(text, '\n')) {
    std::string line(whole);
    for (size_t at = line.find("kvctl "); at != std::string::npos;
         at = line.find("kvctl ", at + 1)) {
      if (at > 0 && line[at - 1] != ' ' && line[at - 1] != '(' && line[at - 1] != '`') continue;
      std::string command = line.substr(at);
      for (const char* end : {"; ", ", ", ". ", ")", "`"})
        command = command.substr(0, command.find(end));
      if (absl::EndsWith(command, ".")) command.pop_back();
      commands.push_back(command);
    }
  }
  return commands;
}

// A line COMMAND|WORDS for each command.
std::vector<std::string> Table() {
  ScratchDirectory scratch;
  std::string script = scratch.path() + "/script";
  std::ofstream(script) << "@KVCTL_WORDS@";
  return absl::StrSplit(RunProgram({KvctlPath(), "completion", script}).output, '\n');
}

std::set<std::string> AllCommands() {
  std::set<std::string> commands;
  for (const std::string& line : Table()) {
    std::string command = line.substr(0, line.find('|'));
    if (!absl::StrContains(command, "--")) commands.insert(command);
  }
  return commands;
}

// kvctl that asks nobody: what it refuses then is the command line.
class Unconnected {
 public:
  Unconnected() {
    std::ofstream(scratch_.path() + "/kvctl")
        << "#!/bin/sh\nexec " << KvctlPath() << " --connect 127.0.0.1:" << FreePortPair()
        << " --timeout-ms 20 \"$@\"\n";
    std::filesystem::permissions(scratch_.path() + "/kvctl", std::filesystem::perms::owner_all);
    // Files that examples name.
    std::ofstream(scratch_.path() + "/sales.csv") << "shop,amount\na,1\n";
    std::ofstream(scratch_.path() + "/map.lua") << "function map(key, value) emit(key, 1) end";
    std::ofstream(scratch_.path() + "/report.json")
        << R"({"recipe": "word-count", "inputs": [{"prefix": "books/"}]})";
  }

  void Check(const std::string& command) const {
    Finished done = RunProgram({"/bin/sh", "-c",
                                "cd " + scratch_.path() + "; PATH=" + scratch_.path() +
                                    ":$PATH; version=7; lease=7; " + command});
    EXPECT_NE(done.exit_code, 2) << command << "\n" << done.output;
    EXPECT_THAT(done.output, Not(HasSubstr("\nRun kvctl "))) << command;
  }

 private:
  ScratchDirectory scratch_;
};

TEST(KvctlCommands, ExamplesRunAsPrinted) {
  Unconnected kvctl;
  std::set<std::string> examples;
  auto collect = [&examples](const std::string& text) {
    for (absl::string_view whole : absl::StrSplit(text, '\n')) {
      std::string line(whole.substr(std::min(whole.find_first_not_of(' '), whole.size())));
      if (absl::StartsWith(whole, " ") && absl::StartsWith(line, "kvctl ")) examples.insert(line);
    }
  };
  for (const std::string& command : AllCommands())
    collect(RunProgram({"/bin/sh", "-c", KvctlPath() + " " + command + " --help"}).output);
  // docs_test runs sh and console blocks, but not shell blocks. These pages need no other files.
  for (const char* page :
       {"/README.md", "/docs/getting-started.md", "/docs/concepts.md", "/docs/guides/watches.md",
        "/docs/guides/leases-and-locks.md", "/docs/guides/native-functions.md",
        "/docs/operations/scaling.md", "/docs/operations/recovery.md",
        "/docs/reference/settings.md", "/docs/reference/kvctl.md"}) {
    const std::string text = ReadAll(SourcePath(".") + page);
    EXPECT_FALSE(text.empty()) << page;
    bool in_block = false;
    for (absl::string_view line : absl::StrSplit(text, '\n')) {
      if (absl::StartsWith(line, "```")) in_block = line == "```shell";
      if (in_block && absl::StartsWith(line, "kvctl ")) examples.insert(std::string(line));
    }
  }
  EXPECT_GE(examples.size(), 30u);
  // Other examples need the authority that this one makes.
  ASSERT_EQ(examples.erase("kvctl cert ca certs"), 1u);
  kvctl.Check("kvctl cert ca certs");
  // Jobs and health wait long for an answer: all at the same time.
  std::vector<std::future<void>> checks;
  checks.reserve(examples.size());
  for (const std::string& example : examples)
    checks.push_back(std::async(std::launch::async, [&kvctl, example] { kvctl.Check(example); }));
}

TEST(KvctlCommands, CommandsInMessagesRunAsPrinted) {
  MiniCluster cluster(1);
  std::string in = cluster.DataDir(1) + "/../in file.json";
  std::ofstream(in) << "{\"key\": \"a\", \"value\": \"b\"}\nnot json\n";
  const std::vector<std::vector<std::string>> mistakes = {{"setting", "set", "replicas", "1"},
                                                          {"store", "drain", "1"},
                                                          {"store", "remove", "1"},
                                                          {"import", "--no-atomic", in},
                                                          {"job", "result", "99"},
                                                          {"recover", "--group", "2"},
                                                          {"recover", "--empty", "--group", "1"},
                                                          {}};
  Unconnected kvctl;
  std::set<std::string> printed;
  for (const auto& words : mistakes) {
    Finished told = cluster.Kvctl(words);
    EXPECT_NE(told.exit_code, 0) << told.output;
    for (const std::string& command : CommandsIn(told.output)) printed.insert(command);
    // --connect was given: a command without it needs the stores too.
    bool bare = absl::StrContains(told.output, ": kvctl s") ||
                absl::StrContains(told.output, "see kvctl r");
    EXPECT_EQ(absl::StrContains(told.output, "export KVCTL_CONNECT=" + cluster.Addresses()), bare);
  }
  EXPECT_THAT(printed, Contains("kvctl setting set replicas 1 --force"));
  EXPECT_THAT(printed,
              Contains("kvctl --connect " + cluster.Addresses() + " import --resume '" + in + "'"));
  EXPECT_THAT(printed, IsSupersetOf({"kvctl --help", "kvctl recover --help"}));
  std::ofstream(in) << "{\"key\": \"a\", \"value\": \"b\"}\n";
  for (const std::string& command : printed) kvctl.Check(command);
  // Those that only change what can be taken back really run.
  Finished forced = RunInShell(cluster.Addresses(), "kvctl setting set replicas 1 --force");
  EXPECT_EQ(forced.exit_code, 0) << forced.output;
}

TEST(KvctlCommands, ShellsCompleteWhatThereIs) {
  std::string script =
      (std::filesystem::path(KvctlPath()).parent_path() / "../completion/kvctl.bash").string();
  auto complete = [&script](const std::string& words) {
    std::string line = "source " + script + "; COMP_WORDS=(kvctl " + words +
                       "); COMP_CWORD=$((${#COMP_WORDS[@]} - 1)); _kvctl; "
                       "printf '%s\\n' \"${COMPREPLY[@]}\"";
    Finished done = RunProgram({"/bin/bash", "-c", line});
    return std::vector<std::string>(absl::StrSplit(done.output, '\n', absl::SkipEmpty()));
  };
  EXPECT_THAT(complete("st"), ElementsAre("status", "store", "standby"));
  EXPECT_THAT(complete("store dr"), ElementsAre("drain"));
  EXPECT_THAT(complete("--output ''"), ElementsAre("text", "json"));
  EXPECT_THAT(complete("-o json job run ''"), IsSupersetOf({"word-count", "grep"}));
  EXPECT_THAT(complete("store jo"), ElementsAre("join-token"));
  EXPECT_THAT(complete("store invite --sec"), ElementsAre("--seconds"));
  EXPECT_THAT(complete("job run --cont"), ElementsAre("--continuous"));
  EXPECT_THAT(complete("job run --stan"), ElementsAre("--standing"));
  EXPECT_THAT(complete("job run --agg"), ElementsAre("--aggregator"));
  EXPECT_THAT(complete("export --format ''"), ElementsAre("json", "raw", "csv", "jsonl", "text"));
  EXPECT_THAT(complete("import /etc/passw"), Contains("/etc/passwd"));
  for (const char* file : {"_kvctl", "kvctl.fish"}) {
    EXPECT_THAT(ReadAll(std::filesystem::path(script).replace_filename(file).string()),
                AllOf(HasSubstr("\nstore|list "), Not(HasSubstr("@KVCTL_WORDS@"))));
  }
}

}  // namespace
}  // namespace kvd
