#include "server/controller/output/output_merger.h"

#include <map>
#include <random>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "proto/foundation/encoding/crc32c.h"
#include "server/group/state/output_codec.h"

namespace kvd::node {
namespace {

using MergedRows = std::vector<std::pair<std::string, std::string>>;

// Hands out its rows in pages, as a store does.
struct PagedFile {
  OutputMerger::Page Next(uint32_t index, size_t count) {
    OutputMerger::Page page{.file = index};
    for (; count > 0 && next < rows.size(); --count, ++next) {
      const auto& [key, value] = rows[next];
      shard::AppendOutputRow(&page.rows, {key, index, ValueChecksum(key, value), value});
    }
    if (next < rows.size()) page.next_key = rows[next].first;
    return page;
  }

  MergedRows rows;
  size_t next = 0;
};

absl::StatusOr<MergedRows> MergeFiles(std::vector<PagedFile> files, std::mt19937& random) {
  OutputMerger merger(7, files.size());
  for (uint32_t i = 0; i < files.size(); ++i) merger.Add(files[i].Next(i, random() % 3));
  MergedRows merged;
  for (bool done = false; !done;) {
    auto progress = merger.Merge(1 + random() % 5'000);
    if (!progress.ok()) return progress.status();
    for (const std::string& block : progress->blocks) {
      RowBlockReader reader;
      EXPECT_TRUE(reader.Open(block).ok());
      while (reader.Next()) merged.emplace_back(reader.row().key, reader.row().value);
    }
    // A page that is fetched ahead may be empty, or may not have arrived.
    for (uint32_t i : progress->low) {
      if (random() % 2 == 0 && files[i].next < files[i].rows.size())
        merger.Add(files[i].Next(i, random() % 4));
    }
    if (auto i = progress->starved; i && files[*i].next < files[*i].rows.size())
      merger.Add(files[*i].Next(*i, 1 + random() % 20));
    done = progress->done;
  }
  EXPECT_EQ(merger.rows(), merged.size());
  return merged;
}

TEST(OutputMerger, YieldsAllRowsInKeyOrderHoweverThePagesAreCut) {
  for (uint32_t seed = 1; seed <= 100; ++seed) {
    std::mt19937 random(seed);
    std::map<std::string, std::string> all;
    for (size_t left = random() % 400; left > 0; --left)
      all[absl::StrCat("k", random() % 1'000)] = std::string(random() % 600, 'v');
    std::vector<PagedFile> files(1 + random() % 9);
    for (const auto& row : all) files[random() % files.size()].rows.emplace_back(row);
    auto merged = MergeFiles(files, random);
    ASSERT_TRUE(merged.ok()) << merged.status();
    EXPECT_EQ(*merged, MergedRows(all.begin(), all.end())) << "seed " << seed;
  }
}

TEST(OutputMerger, NamesAKeyThatTwoFilesHave) {
  std::mt19937 random(1);
  auto merged = MergeFiles({{{{"a", "1"}, {"m", "2"}}}, {{{"z", "3"}}}, {{{"m", "4"}}}}, random);
  EXPECT_TRUE(absl::IsInvalidArgument(merged.status()));
  EXPECT_NE(merged.status().message().find("partitions 0 and 2 have a row for key \"m\""),
            std::string::npos)
      << merged.status();
}

TEST(OutputMerger, RefusesACorruptPage) {
  OutputMerger merger(7, 1);
  OutputMerger::Page page = PagedFile{{{"a", "value"}}}.Next(0, 1);
  page.rows.back() ^= 1;
  merger.Add(page);
  EXPECT_TRUE(absl::IsDataLoss(merger.Merge(100).status()));
}

}  // namespace
}  // namespace kvd::node
