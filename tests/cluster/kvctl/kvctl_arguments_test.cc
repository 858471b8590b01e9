// kvctl does what its command line says: empty arguments, values that look like options, options
// that apply together, versions that survive other programs.
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/cluster/harness/kvctl_shell.h"
#include "tests/cluster/harness/mini_cluster.h"

namespace kvd {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

class KvctlArguments : public KvctlWithOneStore {
 protected:
  static std::string Get(const std::string& key) { return Run({"get", "--", key}).output; }
  static nlohmann::json Json(std::vector<std::string> words) {
    words.insert(words.begin(), {"-o", "json"});
    return nlohmann::json::parse(Run(std::move(words)).output);
  }
};

TEST_F(KvctlArguments, AnEmptyValueIsAValue) {
  Finished loop =
      Sh("printf 'a\\nb\\nc\\n' | while read -r key; do kvctl put \"in/$key\" \"\"; done");
  EXPECT_EQ(loop.exit_code, 0) << loop.output;
  EXPECT_EQ(Run({"scan", "in/"}).output, "in/a\t\nin/b\t\nin/c\t\n");
  EXPECT_EQ(Run({"put", "in/a", "x"}).exit_code, 0);
  EXPECT_EQ(Run({"append", "in/a", ""}, "not this").exit_code, 0);
  EXPECT_EQ(Get("in/a"), "x");
  // Without a value, and with -, it is standard input as ever.
  EXPECT_EQ(Run({"put", "in/b"}, "piped").exit_code, 0);
  EXPECT_EQ(Get("in/b"), "piped");
  EXPECT_EQ(Run({"put", "in/b", "-"}, "dash").exit_code, 0);
  EXPECT_EQ(Get("in/b"), "dash");
  EXPECT_EQ(Run({"put", "in/b", "--", "-"}, "not this").exit_code, 0);
  EXPECT_EQ(Get("in/b"), "-");
}

TEST_F(KvctlArguments, WhatLooksLikeAnOptionIsAValue) {
  for (const char* value :
       {"-hello", "-5", "-other", "--hello", "--hello=5", "++", "[a,b]", "{}"}) {
    Finished put = Run({"put", "dash", value});
    EXPECT_EQ(put.exit_code, 0) << put.output;
    EXPECT_THAT(put.output, HasSubstr("OK version"));
    EXPECT_EQ(put.output.find("warning") != std::string::npos, value[1] == '-') << put.output;
    EXPECT_EQ(Get("dash"), value);
    EXPECT_EQ(Run({"cas", "dash", value, "-next"}).exit_code, 0) << value;
    EXPECT_EQ(Get("dash"), "-next");
  }
  EXPECT_EQ(Run({"put", "-x", "1"}).exit_code, 0);
  EXPECT_EQ(Run({"get", "-x"}).output, "1");
  EXPECT_EQ(Run({"incr", "-x", "-5"}).output, "-4\n");
  EXPECT_EQ(Run({"scan", "-x", "--count"}).output, "1\n");
  EXPECT_EQ(Run({"delete", "-x"}).exit_code, 0);
  // Options that the command has stay options, unless they stand behind --.
  EXPECT_THAT(Run({"put", "dash", "--if-absent"}, "new").output, HasSubstr("not applied"));
  EXPECT_EQ(Run({"put", "--", "dash", "--if-absent"}).exit_code, 0);
  EXPECT_EQ(Get("dash"), "--if-absent");
  EXPECT_THAT(Run({"put", "dash", "-ojson", "v"}).output, HasSubstr("\"applied\": true"));
  // Where no key or value is awaited, an unknown option is a mistake.
  for (const auto& words : {std::vector<std::string>{"status", "--quick"},
                            {"scan", "--cuont"},
                            {"export", "--resum", "out"},
                            {"get", "dash", "--stail"}}) {
    Finished refused = Run(words);
    EXPECT_EQ(refused.exit_code, 2) << words[1];
    EXPECT_THAT(refused.output, HasSubstr("has no option --"));
  }
}

TEST_F(KvctlArguments, EmptyOptionsAreNotTheNextOnes) {
  for (const char* key : {"e/a", "e/b"}) Run({"put", key, "v"});
  EXPECT_EQ(Run({"scan", "--start=", "--end", "e/b", "--keys-only", "e/"}).output, "e/a\n");
  // An empty text is no number: this would put unconditionally.
  Finished refused = Run({"put", "e/a", "w", "--if-version", ""});
  EXPECT_EQ(refused.exit_code, 2);
  EXPECT_THAT(refused.output, HasSubstr("--if-version: a number is missing"));
  EXPECT_EQ(Get("e/a"), "v");
  EXPECT_THAT(Run({"scan", "--limit", "-1"}).output, HasSubstr("--limit: -1, must be 0 or more"));
  EXPECT_THAT(Run({"scan", "--limit", "1", "--limit", "2"}).output,
              HasSubstr("--limit may be given only once"));
  EXPECT_THAT(Run({"put", "e/a", "1", "--ttl-ms", "5s"}).output, HasSubstr("without a unit"));
  EXPECT_THAT(Run({"sql", "SELECT 1", "--memory-mb", "1GB"}).output,
              HasSubstr("--memory-mb: 1GB is invalid: write an integer, without a unit"));
  EXPECT_THAT(Run({"lock", "e/l", "--wait-ms", "18446744073709551615", "true"}).output,
              HasSubstr("--wait-ms: 18446744073709551615 is out of range"));
  EXPECT_THAT(Run({"get", "e/a", "e/b"}).output, HasSubstr("unexpected argument: e/b"));
  EXPECT_THAT(Run({"put", "e/a", "1", "--ttl", "60"}).output, HasSubstr("did you mean --ttl-ms?"));
  EXPECT_THAT(Run({"scan", "--prefix", "e/"}).output, HasSubstr("give the prefix as an argument"));
  EXPECT_EQ(Run({"incr", "e/n", "010"}).output, "10\n");
  EXPECT_THAT(Run({"incr", "e/n", "9223372036854775808"}).output, HasSubstr("is out of range"));
}

TEST_F(KvctlArguments, AMissingValueIsNotTheNextOption) {
  for (const char* key : {"#1", "--dry-run/1"}) Run({"put", "--", key, "v"});
  for (const char* line :
       {"kvctl delete --range '' $UNSET --dry-run", "kvctl delete --prefix $UNSET --dry-run",
        "kvctl delete --prefix $UNSET --output=json"}) {
    Finished refused = Sh(line);
    EXPECT_EQ(refused.exit_code, 2) << line;
    EXPECT_THAT(refused.output, HasSubstr(" lacks a value before the option --")) << line;
  }
  EXPECT_EQ(Get("#1"), "v");
  EXPECT_THAT(Run({"delete", "--prefix", "--other"}).output, HasSubstr("OK deleted 0\n"));
  EXPECT_THAT(Run({"delete", "--prefix=--dry-run"}).output, HasSubstr("OK deleted 1\n"));
  EXPECT_EQ(Run({"delete", "#1"}).exit_code, 0);
}

TEST_F(KvctlArguments, BracketsAreNotAList) {
  for (std::string text : {"[]", "[[]]", "[[11]]", "[1,2]", "[[1,2],[3]]"}) {
    EXPECT_EQ(Run({"put", text, text}).exit_code, 0) << text;
    EXPECT_EQ(Run({"scan", text}).output, absl::StrCat(text, "\t", text, "\n"));
    EXPECT_THAT(Run({"delete", "--range", text, text + "]"}).output, HasSubstr("OK deleted 1\n"))
        << text;
  }
}

TEST_F(KvctlArguments, DeletingAllNeedsTheWord) {
  for (const char* key : {"d/a", "d/b"}) Run({"put", key, "v"});
  for (const char* lines :
       {"kvctl delete --range \"$A\" \"$B\"", "kvctl delete --prefix \"$A\"",
        "kvctl delete --prefix=", "kvctl delete", "echo \"delete --range '' ''\" | kvctl shell"}) {
    Finished refused = Sh(lines);
    EXPECT_EQ(refused.exit_code, 2) << lines << ": " << refused.output;
    EXPECT_THAT(refused.output, HasSubstr("--all")) << lines;
  }
  EXPECT_EQ(Run({"scan", "d/", "--count"}).output, "2\n");
  EXPECT_EQ(Run({"delete", "--all", "--prefix", "d/"}).exit_code, 2);
  EXPECT_EQ(Run({"delete", "d/a", "--all"}).exit_code, 2);
  EXPECT_THAT(Run({"delete", "--range", "[d/b]", "[e]"}).output, HasSubstr("deleted 0"));
  EXPECT_THAT(Run({"delete", "--range", "", "d/b"}).output, HasSubstr("OK deleted"));
  EXPECT_EQ(Run({"scan", "d/", "--keys-only"}).output, "d/b\n");
  EXPECT_EQ(Run({"delete", "--range", "", "", "--all"}).exit_code, 0);
  EXPECT_EQ(Run({"put", "d/a", "v"}).exit_code, 0);
  EXPECT_THAT(Run({"delete", "--all"}).output, HasSubstr("OK deleted 1\n"));
  EXPECT_EQ(Run({"scan", "--count"}).output, "0\n");
}

TEST_F(KvctlArguments, APrefixAndARangeApplyTogether) {
  for (const char* key : {"p/a1", "p/a5", "p/a7", "p/b", "q"}) Run({"put", key, "v"});
  auto keys = [](std::vector<std::string> words) {
    words.insert(words.begin(), {"scan", "p/a", "--keys-only"});
    return Run(std::move(words)).output;
  };
  EXPECT_EQ(keys({"--start", "p/a5"}), "p/a5\np/a7\n");
  EXPECT_EQ(keys({"--end", "p/a5"}), "p/a1\n");
  EXPECT_EQ(keys({"--start", "p/a2", "--end", "q", "--limit", "1"}), "p/a5\n");
  EXPECT_EQ(keys({"--start", "a", "--end", "z", "--reverse"}), "p/a7\np/a5\np/a1\n");
  // Behind the last page.
  Finished none = Run({"scan", "p/a", "--start", "p/a8", "--keys-only"});
  EXPECT_EQ(none.exit_code, 0);
  EXPECT_EQ(none.output, "");
  EXPECT_EQ(Run({"scan", "p/a", "--start", "q", "--count"}).output, "0\n");
  EXPECT_THAT(Run({"scan", "p/", "--start", "p/b", "--end", "p/a"}).output,
              HasSubstr("is not less than end"));
  // A value is one thing.
  EXPECT_EQ(Run({"put", "q", "v", "--file", "/dev/null"}).exit_code, 2);
}

TEST_F(KvctlArguments, VersionsAreTextToo) {
  auto put = Json({"put", "v", "1"});
  std::string version = put["version_text"];
  EXPECT_EQ(std::to_string(put["version"].get<uint64_t>()), version);
  auto got = Json({"get", "v"});
  EXPECT_EQ(got["version_text"], version);
  EXPECT_EQ(Json({"scan", "v"})["version_text"], version);
  auto refused = Json({"put", "v", "2", "--if-absent"});
  EXPECT_EQ(refused["current_version_text"], version);
  EXPECT_EQ(Json({"incr", "v", "1"})["counter_text"], "2");
  // As text, quoted as JSON has it, and from get --version.
  EXPECT_EQ(Run({"put", "v", "3", "--if-version", version}).exit_code, 1);
  Finished chain =
      Sh("kvctl put v 4 --if-version \"$(kvctl -o json get v | jq -r .version_text)\" &&\n"
         "kvctl put v 5 --if-version \"$(kvctl -o json get v | jq .version_text)\" &&\n"
         "kvctl put v 6 --if-version \"$(kvctl get v --version | cut -f 1)\"");
  EXPECT_EQ(chain.exit_code, 0) << chain.output;
  EXPECT_EQ(Get("v"), "6");
  // 0 is the version of a key that is missing.
  EXPECT_EQ(Run({"put", "v", "7", "--if-version", "0"}).exit_code, 1);
  EXPECT_EQ(Run({"put", "v/new", "7", "--if-version", "0"}).exit_code, 0);
}

TEST_F(KvctlArguments, AShellTellsWhetherAllWentWell) {
  Finished result = Run({"shell"}, "get no-such-key\nput s 1\n");
  EXPECT_EQ(result.exit_code, 1) << result.output;
  EXPECT_THAT(result.output, HasSubstr("OK version"));
  EXPECT_EQ(Run({"shell"}, "put s 2\n# a comment\n\nget s\n").exit_code, 0);
  // Options of a line hold for it alone, and its commands are not data.
  result = Run({"shell"}, "-o json get s\nget s\nput s\nput s 3\n");
  EXPECT_THAT(result.output, AllOf(HasSubstr("\"version_text\""), HasSubstr("}\n2"),
                                   HasSubstr("reads its commands from standard input")));
  EXPECT_EQ(Get("s"), "3");
}

TEST_F(KvctlArguments, AddressesMayHaveSpaces) {
  std::string twice = cluster_->Address(1) + ", " + cluster_->Address(1);
  Finished status = RunInShell(twice, "kvctl put s v && kvctl store list");
  EXPECT_EQ(status.exit_code, 0) << status.output;
  // An option that takes a list takes no key.
  Finished get = RunProgram({KvctlPath(), "get", "--connect", cluster_->Address(1), "s"}, 30);
  EXPECT_EQ(get.output, "v");
}

}  // namespace
}  // namespace kvd
