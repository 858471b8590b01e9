#include "client/tools/rows/sorted_comparison.h"

#include <gtest/gtest.h>

#include <string>

namespace kvd::backup {
namespace {

// Each character is a key. In `left`, ! fails the scan, and x fails when it is reported.
std::string ComparedKeys(const std::string& left, const std::string& right) {
  std::string log, current;
  size_t next = 0;
  SortedComparison comparison(
      [&]() -> SortedComparison::Key {
        if (next == left.size()) return nullptr;
        current = left.substr(next++, 1);
        if (current == "!") return absl::UnavailableError("scan");
        return &current;
      },
      [&] {
        log += "-" + current;
        return current == "x" ? absl::AbortedError("report") : absl::OkStatus();
      });
  for (char key : right) {
    absl::StatusOr<bool> matched = comparison.Match({&key, 1});
    if (!matched.ok()) return log + std::string(matched.status().message());
    log += *matched ? "=" + current : std::string{'+', key};
  }
  return log + std::string(comparison.Finish().message());
}

TEST(SortedComparison, ReportsEveryKeyOnceAndInOrder) {
  EXPECT_EQ(ComparedKeys("", ""), "");
  EXPECT_EQ(ComparedKeys("ab", ""), "-a-b");
  EXPECT_EQ(ComparedKeys("", "ab"), "+a+b");
  EXPECT_EQ(ComparedKeys("ab", "ab"), "=a=b");
  EXPECT_EQ(ComparedKeys("abdegh", "cdfg"), "-a-b+c=d-e+f=g-h");
  EXPECT_EQ(ComparedKeys("b", "abc"), "+a=b+c");
}

TEST(SortedComparison, AnErrorIsNotADifference) {
  EXPECT_EQ(ComparedKeys("!", "a"), "scan");
  EXPECT_EQ(ComparedKeys("a!", "ab"), "=ascan");
  EXPECT_EQ(ComparedKeys("a!", "a"), "=ascan");
  EXPECT_EQ(ComparedKeys("a!", "b"), "-ascan");
  EXPECT_EQ(ComparedKeys("xy", "z"), "-xreport");
  EXPECT_EQ(ComparedKeys("xy", ""), "-xreport");
}

}  // namespace
}  // namespace kvd::backup
