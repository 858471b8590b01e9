// Ranges without live keys: how a scan goes around them, and what writes leave of them.
#include "server/storage/mvcc/empty_ranges.h"

#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "proto/foundation/runtime/random.h"

namespace kvd::storage {
namespace {

std::vector<KeyRange> PartsOf(EmptyRanges& empty, const KeyRange& range, uint64_t at,
                              bool reverse = false) {
  std::vector<KeyRange> parts;
  std::optional<KeyRange> left = range;
  while (auto part = empty.TakePart(&left, Timestamp(at), reverse).range) parts.push_back(*part);
  EXPECT_FALSE(left.has_value());
  return parts;
}
using Parts = std::vector<KeyRange>;

TEST(EmptyRanges, AScanGoesAroundThem) {
  EmptyRanges empty;
  EXPECT_EQ(PartsOf(empty, {"", ""}, 9), (Parts{{"", ""}}));
  empty.Add({"b", "d"}, Timestamp(5));
  empty.Add({"f", ""}, Timestamp(5));
  EXPECT_EQ(PartsOf(empty, {"", ""}, 9), (Parts{{"", "b"}, {"d", "f"}}));
  EXPECT_EQ(PartsOf(empty, {"", ""}, 9, true), (Parts{{"d", "f"}, {"", "b"}}));
  EXPECT_EQ(PartsOf(empty, {"c", "e"}, 9), (Parts{{"d", "e"}}));
  EXPECT_EQ(PartsOf(empty, {"c", "g"}, 9, true), (Parts{{"d", "f"}}));
  EXPECT_EQ(PartsOf(empty, {"b", "c"}, 9), Parts());
  EXPECT_EQ(PartsOf(empty, {"g", "h"}, 9, true), Parts());
  EXPECT_EQ(PartsOf(empty, {"", ""}, 4), (Parts{{"", ""}})) << "in the past they had live keys";
}

TEST(EmptyRanges, ThoseThatTouchBecomeOne) {
  EmptyRanges empty;
  empty.Add({"b", "d"}, Timestamp(5));
  empty.Add({"f", "h"}, Timestamp(6));
  empty.Add({"d", "f"}, Timestamp(4));
  EXPECT_EQ(empty.size(), 1u);
  EXPECT_EQ(PartsOf(empty, {"a", "i"}, 6), (Parts{{"a", "b"}, {"h", "i"}}));
  EXPECT_EQ(PartsOf(empty, {"a", "i"}, 5), (Parts{{"a", "i"}}));
  // What is known already stays of use to older readers.
  empty.Add({"c", "e"}, Timestamp(9));
  EXPECT_EQ(PartsOf(empty, {"a", "i"}, 6), (Parts{{"a", "b"}, {"h", "i"}}));
}

TEST(EmptyRanges, AWriteLeavesTheRest) {
  EmptyRanges empty;
  empty.Add({"b", "d"}, Timestamp(5));
  empty.Remove("c");
  std::string behind("c\0", 2);
  EXPECT_EQ(PartsOf(empty, {"a", "e"}, 9), (Parts{{"a", "b"}, {"c", behind}, {"d", "e"}}));
  empty.Remove("b");
  empty.Remove("d");
  empty.Remove("a");
  EXPECT_EQ(PartsOf(empty, {"b", "c"}, 9), (Parts{{"b", std::string("b\0", 2)}}));
  empty.Clear();
  EXPECT_EQ(PartsOf(empty, {"a", "e"}, 9), (Parts{{"a", "e"}}));
  EXPECT_EQ(empty.bytes(), 0u);
}

// Where keys are written one by one, hardly a dead one lies between two of them.
TEST(EmptyRanges, ManyWritesLeaveFewPieces) {
  EmptyRanges empty;
  empty.Add({"k", "l"}, Timestamp(5));
  for (int i = 1000; i < 2000; ++i) empty.Remove(absl::StrCat("k", i));
  EXPECT_LE(empty.size(), 10u);
}

TEST(EmptyRanges, AreBounded) {
  EmptyRanges empty;
  for (int i = 100'000; i < 110'000; ++i) {
    std::string key = absl::StrCat("k", i, std::string(300, 'x'));
    empty.Add({key, key + "y"}, Timestamp(5));
    ASSERT_LE(empty.bytes(), EmptyRanges::kBytesMax);
  }
  EXPECT_GT(empty.size(), 1'000u);
  EXPECT_TRUE(PartsOf(empty,
                      {absl::StrCat("k", 109'999, std::string(300, 'x')),
                       absl::StrCat("k", 109'999, std::string(300, 'x'), "x")},
                      9)
                  .empty())
      << "the last one used is there";
}

// Compared with a set of live keys: no part that is left out has one, and all parts together with
// what is left out are the range.
TEST(EmptyRanges, LeaveOutNoLiveKey) {
  auto key = [](uint64_t i) { return std::string(1, static_cast<char>('a' + i)); };
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Random random(seed);
    EmptyRanges empty;
    std::set<std::string> live;
    uint64_t now = 1;
    uint64_t cleared = 0;
    for (int i = 0; i < 200; ++i) {
      ++now;
      KeyRange range{random.Chance(0.2) ? "" : key(random.Below(26)),
                     random.Chance(0.2) ? "" : key(random.Below(26))};
      if (range.Empty()) continue;
      uint64_t pick = random.Below(10);
      if (pick < 3) {
        std::string written = key(random.Below(26));
        live.insert(written);
        empty.Remove(written);
      } else if (pick < 5) {
        live.erase(key(random.Below(26)));
      } else if (pick < 8) {
        bool none = true;
        for (const std::string& k : live) none = none && !range.Contains(k);
        if (none) empty.Add(range, Timestamp(now));
      }
      bool reverse = random.Chance(0.5);
      std::set<std::string> seen;
      for (const KeyRange& part : PartsOf(empty, range, now, reverse)) {
        EXPECT_FALSE(part.Empty());
        EXPECT_TRUE(range.Contains(part));
        for (const std::string& k : live) {
          EXPECT_TRUE(!part.Contains(k) || seen.insert(k).second) << "told twice";
        }
        ++cleared;
      }
      for (const std::string& k : live)
        ASSERT_EQ(range.Contains(k), seen.contains(k)) << "seed " << seed << ", key " << k;
    }
    EXPECT_GT(cleared, 0u);
  }
}

}  // namespace
}  // namespace kvd::storage
