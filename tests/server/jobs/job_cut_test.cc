// How a job's input is cut: whatever groups say, the slices are exactly the inputs.
#include "server/cluster/jobs/job_cut.h"

#include "gtest/gtest.h"
#include "proto/foundation/runtime/random.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "tests/sim/memory/memory_engine.h"

namespace kvd::node {
namespace {

std::string Key(uint64_t n) { return "k" + std::to_string(1'000 + n); }

void ExpectExactly(const std::vector<KeyRange>& inputs, const std::vector<jobs::Slice>& slices) {
  size_t at = 0;
  for (const KeyRange& input : inputs) {
    std::string from = input.start;
    for (;; ++at) {
      ASSERT_LT(at, slices.size());
      ASSERT_EQ(slices[at].range.start, from);
      ASSERT_FALSE(slices[at].range.Empty());
      from = slices[at].range.end;
      if (from == input.end) break;
    }
    ++at;
  }
  EXPECT_EQ(at, slices.size());
}

TEST(JobCutTest, SlicesAreOfTheSizeThatIsAskedFor) {
  std::vector<InputPart> parts;
  for (uint64_t i = 0; i < 100; ++i) parts.push_back({{Key(i), Key(i + 1)}, 10});
  std::vector<KeyRange> inputs = {{Key(0), Key(100)}};
  auto slices = JoinParts(inputs, parts, 100, 24);
  ExpectExactly(inputs, slices);
  EXPECT_EQ(slices.size(), 10u);
  for (const jobs::Slice& slice : slices) EXPECT_EQ(slice.bytes, 100u);
  // By the size of the input there are some for each of the threads, but no tiny ones.
  EXPECT_EQ(JoinParts(inputs, parts, 0, 24).size(), 1u);
  for (InputPart& part : parts) part.bytes = 4 << 20;
  slices = JoinParts(inputs, parts, 0, 24);
  EXPECT_GE(slices.size(), 20u);
  EXPECT_LE(slices.size(), 30u);
}

TEST(JobCutTest, ASliceEndsWhereItsGroupEndsUnlessItIsSmall) {
  std::vector<InputPart> parts;
  for (uint64_t i = 0; i < 12; ++i)
    parts.push_back({{Key(i), Key(i + 1)}, 4 << 20, GroupId(i == 0 ? 2 : i < 8 ? 3 : 4)});
  const std::vector<KeyRange> inputs = {{Key(0), Key(12)}};
  auto slices = JoinParts(inputs, parts, 0, 1);
  ExpectExactly(inputs, slices);
  ASSERT_EQ(slices.size(), 2u);
  EXPECT_EQ(slices[1].range.start, Key(8));
}

TEST(JobCutTest, NothingIsOneSlice) {
  std::vector<KeyRange> inputs = {{"a", "b"}, {"c", ""}};
  ExpectExactly(inputs, JoinParts(inputs, {}, 0, 24));
}

TEST(JobCutTest, TerabytesAreNoMoreSlicesThanAJobMayHave) {
  std::vector<InputPart> parts;
  for (uint64_t i = 0; i < 100'000; ++i) parts.push_back({{Key(i), Key(i + 1)}, 1 << 30});
  std::sort(parts.begin(), parts.end(),
            [](const auto& a, const auto& b) { return a.range.start < b.range.start; });
  EXPECT_LE(JoinParts({{"", ""}}, parts, 0, 24).size(), 50'000u);
}

// A counter that is written all the time has more versions than fit into a slice.
TEST(JobCutTest, AHotKeyIsASliceByItself) {
  storage::MemoryEngine engine;
  auto batch = engine.NewBatch();
  constexpr GroupId kGroup(3);
  auto put = [&](uint64_t key, uint64_t version) {
    batch->Put(storage::VersionKey(kGroup, Key(key), Timestamp(version)), std::string(100, 'v'));
  };
  for (uint64_t key = 0; key < 200; ++key) put(key, 1);
  for (uint64_t version = 2; version < 1'000; ++version) put(100, version);
  ASSERT_TRUE(engine.Write(*batch).ok());
  auto cut = CutServed(engine, kGroup, {{{"", ""}}, "", Timestamp(1'000)}, 3'000);
  ASSERT_TRUE(cut.ok()) << cut.status();
  std::vector<jobs::Slice> slices;
  for (const auto& it : cut->slices())
    slices.push_back({{it.range().start(), it.range().end()}, it.bytes()});
  ExpectExactly({{"", ""}}, slices);
  EXPECT_GT(slices.size(), 6u);
  auto hot = std::find_if(slices.begin(), slices.end(),
                          [](const jobs::Slice& it) { return it.range.Contains(Key(100)); });
  EXPECT_EQ(hot->range.end, Key(101));
}

// A shard that moves while groups are asked is told of by two of them, or by none.
TEST(JobCutTest, WhatMovedMeanwhileIsInOneSlice) {
  Random random(7);
  for (int round = 0; round < 2'000; ++round) {
    std::vector<KeyRange> inputs = {{Key(0), Key(100)}, {Key(200), round % 2 == 0 ? "" : Key(300)}};
    std::vector<InputPart> parts;
    for (uint64_t n = random.Below(12); n > 0; --n) {
      uint64_t from = random.Below(100) + (random.Chance(0.5) ? 200 : 0);
      uint64_t to = from + 1 + random.Below(30);
      parts.push_back({{Key(from), Key(to)}, 1 + random.Below(50)});
    }
    ExpectExactly(inputs, JoinParts(inputs, parts, 1 + random.Below(60), 24));
  }
}

}  // namespace
}  // namespace kvd::node
