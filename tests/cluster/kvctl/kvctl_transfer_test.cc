// Files and standard output: what is read and written arrives whole, or kvctl says why not.
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/cluster/harness/kvctl_shell.h"
#include "tests/cluster/harness/mini_cluster.h"

namespace kvd {
namespace {

using testing::AllOf;
using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

class KvctlTransfer : public KvctlWithOneStore {
 protected:
  std::string Path(const std::string& name) const { return scratch_.path() + "/" + name; }
  std::string Write(const std::string& name, const std::string& text) const {
    std::ofstream(Path(name), std::ios::binary) << text;
    return Path(name);
  }
  static std::string FirstLine(const std::string& text) { return text.substr(0, text.find('\n')); }

  ScratchDirectory scratch_;
};

TEST_F(KvctlTransfer, AFullDiskIsAnError) {
  ASSERT_EQ(Run({"put", "full/a"}, std::string(200'000, 'v')).exit_code, 0);
  for (const char* command :
       {"get full/a", "scan full/", "-o json scan full/", "export -", "export --format raw -",
        "status", "--help", "--version", "put full/b v", "store list", "job list"}) {
    Finished full = Sh(std::string("kvctl ") + command + " > /dev/full");
    EXPECT_EQ(full.exit_code, 1) << command << ": " << full.output;
    EXPECT_THAT(full.output,
                HasSubstr("standard output cannot be written: No space left on device"))
        << command;
  }
  Finished file = Run({"export", "/dev/full"});
  EXPECT_EQ(file.exit_code, 1);
  EXPECT_THAT(file.output, HasSubstr("/dev/full cannot be written: No space left on device"));
}

TEST_F(KvctlTransfer, ADirectoryIsNoInput) {
  ASSERT_EQ(Run({"put", "dir/k", "kept"}).exit_code, 0);
  std::string here = scratch_.path();
  for (const std::string& line :
       {"kvctl put dir/k --file " + here, "kvctl put dir/k < " + here,
        "kvctl append dir/k - < " + here, "kvctl import " + here, "kvctl import - < " + here}) {
    Finished refused = Sh(line);
    EXPECT_EQ(refused.exit_code, 1) << line << ": " << refused.output;
    EXPECT_THAT(refused.output, HasSubstr("cannot be read: Is a directory")) << line;
  }
  EXPECT_EQ(Run({"get", "dir/k"}).output, "kept");
}

TEST_F(KvctlTransfer, ExpiryIsPartOfARecord) {
  for (const char* format : {"json", "raw"}) {
    SCOPED_TRACE(format);
    ASSERT_EQ(Run({"put", "ttl/long", "a", "--ttl-ms", "3600000"}).exit_code, 0);
    ASSERT_EQ(Run({"put", "ttl/none", "b"}).exit_code, 0);
    std::string file = Path(format);
    ASSERT_EQ(Run({"export", "--prefix", "ttl/", "--format", format, file}).exit_code, 0);
    // One more, which has ended.
    std::ofstream(file, std::ios::app)
        << (std::string(format) == "raw"
                ? "ttl/over\tc\t\\@2020-01-01T00:00:00Z\n"
                : R"({"key": "ttl/over", "value": "c", "expires_at": "2020-01-01T00:00:00Z"})"
                  "\n");
    ASSERT_EQ(Run({"delete", "--prefix", "ttl/"}).exit_code, 0);
    Finished import = Run({"import", "--format", format, file});
    EXPECT_EQ(import.exit_code, 0) << import.output;
    EXPECT_THAT(import.output, AllOf(HasSubstr("imported 2 records"), HasSubstr("skipped 1")));
    auto client = cluster_->Connect();
    auto lasting = client->Get("ttl/long");
    ASSERT_TRUE(lasting.ok() && *lasting);
    // Timestamps are milliseconds << 18. It was put less than a minute ago, with an hour to live.
    uint64_t left_ms = ((*lasting)->expires_at - (*lasting)->version) >> 18;
    EXPECT_GT(left_ms, 3'540'000u);
    EXPECT_LE(left_ms, 3'600'000u);
    auto endless = client->Get("ttl/none");
    ASSERT_TRUE(endless.ok() && *endless);
    EXPECT_EQ((*endless)->expires_at, 0u);
    EXPECT_FALSE(client->Get("ttl/over")->has_value());
  }
}

TEST_F(KvctlTransfer, AnExportGoesOnAtItsTimestamp) {
  std::string value(1'000, 'v');
  std::string rows;
  for (int i = 10'000; i < 14'000; ++i) rows += "same/" + std::to_string(i) + "\t" + value + "\n";
  ASSERT_EQ(Run({"import", "--format", "raw", "-"}, rows).exit_code, 0);
  for (const char* format : {"json", "raw"}) {
    SCOPED_TRACE(format);
    // A file may have 2 MiB here, as if the disk had no more.
    std::string file = Path(std::string("my ") + format);
    Finished cut = Sh("trap '' XFSZ; ulimit -f 4096; kvctl export --prefix same/ --format " +
                      std::string(format) + " '" + file + "'");
    EXPECT_EQ(cut.exit_code, 1) << cut.output;
    EXPECT_THAT(cut.output, AllOf(HasSubstr("cannot be written: File too large"),
                                  HasSubstr("to resume: kvctl export --resume")));
    std::string there = ReadAll(file);
    ASSERT_FALSE(there.empty());
    EXPECT_EQ(there.back(), '\n');
    // What ends there is valid.
    EXPECT_EQ(Run({"import", "--format", format, file}).exit_code, 0);
    // What was written since then is not in it.
    ASSERT_EQ(Run({"put", "same/13999", "later"}).exit_code, 0);
    ASSERT_EQ(Run({"delete", "same/13998"}).exit_code, 0);
    std::string go_on = cut.output.substr(cut.output.find("to resume: ") + 11);
    Finished rest = Sh(go_on);
    EXPECT_EQ(rest.exit_code, 0) << go_on << rest.output;
    EXPECT_FALSE(std::filesystem::exists(file + ".kvctl-export"));
    there = ReadAll(file);
    EXPECT_EQ(std::count(there.begin(), there.end(), '\n'), 4'000);
    EXPECT_THAT(there, AllOf(HasSubstr("same/13998"), Not(HasSubstr("later"))));
    ASSERT_EQ(Run({"import", "--format", "raw", "-"}, rows).exit_code, 0);
  }
}

TEST_F(KvctlTransfer, OnlyAnExportIsResumed) {
  ASSERT_EQ(Run({"put", "mine/a", "1"}).exit_code, 0);
  std::string old_export = "{\"key\": \"mine/0\", \"value\": \"1\"}\n";
  for (const std::string& text :
       {std::string("my notes\nwithout a last line end"), std::string("a\tb\nc"), old_export}) {
    std::string file = Write("notes.txt", text);
    for (const char* format : {"json", "raw"}) {
      Finished refused = Run({"export", "--resume", "--format", format, file});
      EXPECT_EQ(refused.exit_code, 5) << refused.output;
      EXPECT_THAT(refused.output, HasSubstr(file + " was not changed"));
      EXPECT_EQ(ReadAll(file), text);
    }
  }
  std::string file = Path("export");
  ASSERT_EQ(Run({"export", "--prefix", "mine/", file}).exit_code, 0);
  std::string whole = ReadAll(file);
  Finished other = Run({"export", "--resume", "--prefix", "other/", file});
  EXPECT_THAT(other.output, HasSubstr("it has the keys of --prefix 'mine/'"));
  EXPECT_EQ(ReadAll(file), whole);
  // As of a timestamp that is older than history.
  std::string old_note =
      R"({"key": "mine/a", "value": "1", "export": {"timestamp": "262144", "prefix": "mine/"}})"
      "\n";
  Write("export", old_note);
  other = Run({"export", "--resume", "--prefix", "mine/", file});
  EXPECT_EQ(other.exit_code, 2) << other.output;
  EXPECT_THAT(other.output, HasSubstr("can no longer be completed at its timestamp"));
  EXPECT_EQ(ReadAll(file), old_note);
  // Without an answer an older export stays.
  std::string nobody = "127.0.0.1:" + std::to_string(FreePortPair());
  EXPECT_EQ(
      RunProgram({KvctlPath(), "--connect", nobody, "--timeout-ms", "300", "export", file}, 30)
          .exit_code,
      3);
  EXPECT_EQ(ReadAll(file), old_note);
}

TEST_F(KvctlTransfer, AnImportNamesLineAndKeyAndGoesOnAsPrinted) {
  std::string file = Write("bad line.tsv", "r/1\ta\nr/2\tb\nbad line\nr/4\td\n");
  Finished bad = Run({"import", "--no-atomic", "--format", "raw", file});
  EXPECT_EQ(bad.exit_code, 2);
  EXPECT_THAT(bad.output, HasSubstr(file + ":3: not a KEY TAB VALUE line"));
  size_t command = bad.output.find("kvctl --connect");
  ASSERT_NE(command, std::string::npos) << bad.output;
  Write("bad line.tsv", "r/1\tnot again\nr/2\tb\nr/3\tc\nr/4\td\n");
  Finished rest = Sh(FirstLine(bad.output.substr(command)));
  EXPECT_EQ(rest.exit_code, 0) << rest.output;
  EXPECT_EQ(Run({"scan", "r/"}).output, "r/1\ta\nr/2\tb\nr/3\tc\nr/4\td\n");

  file = Write("long.tsv", "r/5\te\n" + std::string(5'000, 'k') + "\tv\n");
  bad = Run({"import", "--no-atomic", "--format", "raw", file});
  EXPECT_THAT(bad.output, ContainsRegex(file + ":2: key k+\\.\\.\\.: .*key is 5000 bytes"));
  bad = Run({"import", "--format", "raw", file});
  EXPECT_THAT(bad.output, ContainsRegex(file + ":2: key .*key is 5000 bytes.*no record is stored"));

  file = Write("backslash.tsv", "k\tC:\\Users\\bob\n");
  bad = Run({"import", "--format", "raw", file});
  EXPECT_THAT(bad.output,
              HasSubstr(file + ":1: not a KEY TAB VALUE line: \\U is not a valid escape; a "
                               "backslash is written as \\\\"));
  EXPECT_THAT(Run({"import", "--help"}).output, HasSubstr("a backslash is written as \\\\"));
}

}  // namespace
}  // namespace kvd
