// The entry point of the GoogleTest programs. Arguments that are not flags select source files:
//
//   server_tests [--gtest_...] [FILE ...]
//
// FILE is a part of a path, such as mvcc_test.cc or tests/server/storage/. With KVD_FEWER_SEEDS=1,
// it selects only every fourth seed of a suite that is instantiated as Seeds.
#include <cstdlib>
#include <iostream>
#include <string>
#include <string_view>
#include <utility>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace {

bool IsOmittedSeed(const testing::TestInfo& test) {
  const char* fewer = std::getenv("KVD_FEWER_SEEDS");
  if (fewer == nullptr || std::string_view(fewer) != "1") return false;
  return std::string_view(test.test_suite_name()).starts_with("Seeds/") &&
         std::stoull(test.value_param()) % 4 != 1;
}

// The filter that matches the cases which `file` defines; empty if it defines none.
std::string CasesOf(const std::string& file) {
  std::string filter;
  const testing::UnitTest& all = *testing::UnitTest::GetInstance();
  for (int s = 0; s < all.total_test_suite_count(); ++s) {
    const testing::TestSuite& suite = *all.GetTestSuite(s);
    for (int t = 0; t < suite.total_test_count(); ++t) {
      const testing::TestInfo& test = *suite.GetTestInfo(t);
      if (IsOmittedSeed(test)) continue;
      if (std::string("/").append(test.file()).find("/" + file) != std::string::npos)
        filter.append(suite.name()).append(".").append(test.name()).append(":");
    }
  }
  return filter;
}

// Lets tests/tools/launch.py record the stacks of the stores at the first failure of each case.
class FailureListener final : public testing::EmptyTestEventListener {
 public:
  void OnTestStart(const testing::TestInfo& /*test*/) override { captured_ = false; }
  void OnTestPartResult(const testing::TestPartResult& result) override {
    const char* command = std::getenv("KVD_ON_FAILURE");
    if (!result.failed() || command == nullptr || std::exchange(captured_, true)) return;
    if (std::system(command) != 0) std::cerr << "the stacks of the stores were not recorded\n";
  }

 private:
  bool captured_ = false;
};

}  // namespace

int main(int argc, char** argv) {
  testing::InitGoogleMock(&argc, argv);
  std::string filter;
  for (int i = 1; i < argc; ++i) {
    std::string cases = CasesOf(argv[i]);
    if (cases.empty()) {
      std::cerr << argv[0] << ": no test case is defined in " << argv[i] << "\n";
      return 2;
    }
    filter += cases;
  }
  // A filter of the caller's takes precedence. The child process of a death test has one.
  if (!filter.empty() && GTEST_FLAG_GET(filter) == "*") GTEST_FLAG_SET(filter, filter);
  testing::UnitTest::GetInstance()->listeners().Append(new FailureListener);
  return RUN_ALL_TESTS();
}
