// The codes in docs/reference/errors.md are those that the errors are made with.
#include <fstream>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "gtest/gtest.h"
#include "proto/types/error.h"
#include "tests/paths.h"

namespace kvd {
namespace {

// The code of each detail, from rows like "| `ABORTED` | Conflict | ... |".
std::map<std::string, std::string> DocumentedCodes() {
  std::ifstream reference(SourcePath("docs/reference/errors.md"));
  std::map<std::string, std::string> codes;
  bool in_section = false;
  for (std::string line; std::getline(reference, line);) {
    if (line.starts_with("## ")) in_section = line == "## Errors of gRPC calls";
    if (!in_section || !line.starts_with("| `")) continue;
    std::vector<std::string> words =
        absl::StrSplit(line, absl::ByAnyChar("|` ,"), absl::SkipEmpty());
    if (line.find("| none |") == std::string::npos) codes[words.at(1)] = words.at(0);
  }
  return codes;
}

TEST(ErrorCodes, AreThoseOfTheReference) {
  const std::map<std::string, absl::Status> errors = {
      {"NotLeader", NotLeaderError(GroupId(1), StoreId(1), "")},
      {"ShardMoved", ShardMovedError("")},
      {"SessionExpired", SessionExpiredError(Timestamp(1), Timestamp(2))},
      {"Conflict", ConflictError("key", "")},
      {"LimitExceeded", LimitError("field", 1, 2, "bytes")},
      {"OutcomeUnknown", OutcomeUnknownError("")},
      {"Busy", BusyError("", 1)},
      {"WrongCluster", WrongClusterError(ClusterId(1), ClusterId(2))},
      {"Corruption", CorruptionError("", "key")},
      {"DiskFull", DiskFullError(StoreId(1), 1, 2)}};
  std::map<std::string, std::string> codes;
  for (const auto& [detail, status] : errors)
    codes[detail] = absl::StatusCodeToString(status.code());
  EXPECT_EQ(DocumentedCodes(), codes);
}

}  // namespace
}  // namespace kvd
