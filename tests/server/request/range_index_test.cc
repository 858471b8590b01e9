// Every range that contains a key is found, whatever other ranges there are.
#include "server/request/watch/range_index.h"

#include "gtest/gtest.h"
#include "proto/foundation/runtime/random.h"

namespace kvd::watch {
namespace {

std::string RandomKey(Random* random) {
  constexpr char kBytes[] = {'\0', 'a', 'b', '\xff'};
  std::string key;
  for (uint64_t left = random->Between(1, 4); left > 0; --left) key += kBytes[random->Below(4)];
  return key;
}

TEST(RangeIndex, FindsEveryRangeThatHasTheKey) {
  Random random(7);
  for (int round = 0; round < 300; ++round) {
    RangeIndex index;
    std::map<uint64_t, KeyRange> ranges;
    for (uint64_t id = 1; id <= 20; ++id) {
      KeyRange range{RandomKey(&random), RandomKey(&random)};
      if (random.Chance(0.3)) range.end = range.start + '\0';
      if (random.Chance(0.3)) range.end = PrefixEnd(range.start);
      if (range.Empty()) std::swap(range.start, range.end);
      if (range.Empty()) continue;
      index.Add(range, id);
      ranges[id] = range;
    }
    while (!ranges.empty()) {
      std::string key = RandomKey(&random);
      std::set<uint64_t> found;
      index.Find(key, [&](uint64_t id) { EXPECT_TRUE(found.insert(id).second); });
      for (const auto& [id, range] : ranges)
        EXPECT_TRUE(!range.Contains(key) || found.contains(id)) << round;
      for (uint64_t id : found) EXPECT_TRUE(ranges.contains(id)) << "it was removed";
      index.Remove(ranges.begin()->second, ranges.begin()->first);
      ranges.erase(ranges.begin());
    }
  }
}

TEST(RangeIndex, OtherPrefixesAndKeysCostNothing) {
  RangeIndex index;
  index.Add({"a/", PrefixEnd("a/")}, 1);
  index.Add({"b", std::string("b\0", 2)}, 2);
  for (const char* key : {"c", "a", "d/1"})
    index.Find(key, [&](uint64_t id) { ADD_FAILURE() << key << " asks " << id; });
}

}  // namespace
}  // namespace kvd::watch
