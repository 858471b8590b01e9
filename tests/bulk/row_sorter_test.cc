#include "client/lib/bulk/row_sorter.h"

#include <filesystem>
#include <map>
#include <random>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/scratch_directory.h"

namespace kvd::client {
namespace {

constexpr size_t kSorterTestBytes = 64 << 10;
using SortedPairs = std::vector<std::pair<std::string, std::string>>;

SortedPairs PairsInBlocks(RowSorter& sorter) {
  SortedPairs pairs;
  absl::Status status = sorter.ForEachBlock([&](const std::string& block, uint64_t rows) {
    RowBlockReader reader;
    EXPECT_TRUE(reader.Open(block).ok());
    for (; reader.Next(); --rows) pairs.emplace_back(reader.row().key, reader.row().value);
    EXPECT_EQ(rows, 0U);
    return reader.status();
  });
  EXPECT_TRUE(status.ok()) << status;
  return pairs;
}

TEST(RowSorterTest, AgreesWithAMapAtEverySize) {
  for (unsigned seed = 0; seed < 12; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    ScratchDirectory scratch;
    RowSorter sorter({kSorterTestBytes << (seed % 3 * 2), scratch.path(), true});
    std::map<std::string, std::string> expected;
    size_t count = size_t{seed} * seed * 60;
    for (size_t i = 0; i < count; ++i) {
      std::string key = seed % 2 == 0 ? "shared/" : "k";
      for (size_t size = random() % 12; size > 0; --size) key += "\0a\xff"[random() % 3];
      std::string value = absl::StrCat(i, std::string(i % 997 == 0 ? 70'000 : 0, 'x'));
      ASSERT_TRUE(sorter.Add({key, value}).ok());
      expected[key] = value;
    }
    ASSERT_TRUE(sorter.Finish().ok());
    for (int round = 0; round < 2; ++round) {
      EXPECT_TRUE(PairsInBlocks(sorter) == SortedPairs(expected.begin(), expected.end()));
      EXPECT_EQ(sorter.duplicates(), count - expected.size());
    }
    EXPECT_TRUE(std::filesystem::is_empty(scratch.path()));
  }
}

TEST(RowSorterTest, SortedInputMayRepeatAKeyAcrossBuffers) {
  for (int copies : {1, 3}) {
    RowSorter sorter({kSorterTestBytes, "", true});
    SortedPairs expected;
    for (int i = 10'000; i < 14'000; ++i) {
      for (int copy = 1; copy <= copies; ++copy)
        ASSERT_TRUE(sorter.Add({absl::StrCat(i), absl::StrCat(copy)}).ok());
      expected.emplace_back(absl::StrCat(i), absl::StrCat(copies));
    }
    ASSERT_TRUE(sorter.Finish().ok());
    EXPECT_TRUE(PairsInBlocks(sorter) == expected);
    std::vector<std::string> keys = sorter.SplitKeys(2);
    ASSERT_EQ(keys.size(), 1U);
    EXPECT_NEAR(std::stoi(keys[0]), 12'000, 100);
  }
}

TEST(RowSorterTest, RefusesADuplicateAtAnyDistance) {
  for (int distance : {0, 1000, 5000}) {
    RowSorter sorter({kSorterTestBytes, "", false});
    absl::Status status = sorter.Add({"twice", "1"});
    for (int i = 0; i < distance; ++i) status.Update(sorter.Add({absl::StrCat(i), ""}));
    status.Update(sorter.Add({"twice", "2"}));
    status.Update(sorter.Finish());
    if (status.ok()) status = sorter.ForEachRow([](const BlockRow&) { return absl::OkStatus(); });
    EXPECT_THAT(status.ToString(), testing::HasSubstr("\"twice\" occurs more than once"));
  }
}

TEST(RowSorterTest, NamesADirectoryThatCannotBeWritten) {
  ScratchDirectory scratch;
  RowSorter sorter({kSorterTestBytes, scratch.path() + "/missing", true});
  for (int i = 0; i < 20'000; ++i) sorter.Add({absl::StrCat(i * 7919), ""}).IgnoreError();
  EXPECT_THAT(sorter.Finish().ToString(), testing::HasSubstr("/missing"));
}

}  // namespace
}  // namespace kvd::client
