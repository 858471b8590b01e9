#include "proto/types/row_block.h"

#include <random>
#include <set>
#include <vector>

#include "gtest/gtest.h"

namespace kvd {
namespace {

std::string RandomRowBytes(std::mt19937_64& random, size_t size, unsigned alphabet) {
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random() % alphabet * 255 / (alphabet - 1));
  return bytes;
}

TEST(RowBlockTest, RowsSurviveAndCorruptionIsDetected) {
  for (unsigned seed = 0; seed < 100; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937_64 random(seed);
    unsigned alphabet = seed % 2 == 0 ? 2 : 256;  // compressible or not
    std::set<std::string> keys;
    for (size_t count = 1 + random() % 200; count > 0; --count)
      keys.insert(RandomRowBytes(random, 1 + random() % 20, alphabet));
    const std::string values = RandomRowBytes(random, seed % 10 == 0 ? 100'000 : 200, alphabet);
    RowBlockBuilder builder;
    std::vector<BlockRow> rows;
    for (const std::string& key : keys) {
      if (builder.full()) break;
      BlockRow& row = rows.emplace_back(BlockRow{key, {}, random() % 4 == 0});
      if (!row.deletes) row.value = std::string_view(values).substr(random() % values.size());
      if (!row.deletes && random() % 3 == 0) row.expires_at_ms = random() >> 20;
      builder.Add(row);
    }
    const std::string block = builder.Finish();
    auto expect_rows = [&](const std::string& bytes) {
      RowBlockReader reader;
      ASSERT_TRUE(reader.Open(bytes).ok());
      for (const BlockRow& row : rows) ASSERT_TRUE(reader.Next() && reader.row() == row);
      EXPECT_FALSE(reader.Next());
      EXPECT_TRUE(reader.status().ok());
    };
    expect_rows(block);
    auto checked = CheckBlock(block);
    ASSERT_TRUE(checked.ok()) << checked.status();
    EXPECT_EQ(checked->rows, rows.size());
    EXPECT_EQ(checked->first_key, rows.front().key);
    EXPECT_EQ(checked->last_key, rows.back().key);
    for (int flip = 0; flip < 10; ++flip) {
      std::string changed = block;
      char& byte = changed[random() % changed.size()];
      byte = static_cast<char>(byte ^ (1 << random() % 8));
      // DEFLATE has bits without meaning.
      if (CheckBlock(changed).ok()) expect_rows(changed);
    }
    EXPECT_FALSE(CheckBlock(block.substr(0, block.size() / 2)).ok());
  }
}

}  // namespace
}  // namespace kvd
