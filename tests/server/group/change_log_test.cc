#include "server/group/apply/change_log.h"

#include <map>

#include "gtest/gtest.h"
#include "proto/foundation/runtime/random.h"

namespace kvd::shard {
namespace {

TEST(GroupChangeLog, HoldsExactlyTheChangesAfterItsStart) {
  for (size_t limit : {0, 500, 5'000, 50'000}) {
    SCOPED_TRACE(limit);
    Random random(limit);
    ChangeLog log(limit);
    std::multimap<Timestamp, std::pair<std::string, std::string>> expected;
    for (uint64_t now = 100; now < 3'000; ++now) {
      // A transaction may commit before earlier changes.
      Timestamp at(now - (random.Chance(0.2) ? random.Below(50) : 0));
      std::string key = std::to_string(now);
      std::string version(random.Below(random.Chance(0.1) ? 6'000 : 60), static_cast<char>(now));
      log.Note(key, at, version);
      expected.insert({at, {key, version}});
      if (random.Chance(0.005)) log.Skip(at);
      if (random.Chance(0.002)) log.Restart(Timestamp(now));
      expected.erase(expected.begin(), expected.upper_bound(log.since()));
      ASSERT_EQ(log.changes().size(), expected.size());
      size_t bytes = 0;
      auto change = log.changes().begin();
      for (const auto& [time, row] : expected) {
        ASSERT_TRUE(change->at == time && change->key == row.first &&
                    change->version == row.second);
        bytes += row.first.size() + row.second.size();
        ++change;
      }
      ASSERT_LE(bytes, limit);
    }
  }
}

TEST(GroupChangeLog, UsesMostOfItsMemoryWithMixedSizes) {
  constexpr size_t kLimit = 1 << 20;
  for (size_t large : {300, 4'000, 20'000, 40'000}) {
    ChangeLog log(kLimit);
    for (uint64_t now = 1; now < 10'000; ++now)
      log.Note("key", Timestamp(now), std::string(now % 2 == 0 ? large : 200, 'v'));
    EXPECT_GT(log.changes().size() * (large + 200) / 2, kLimit * 3 / 4) << large;
  }
}

}  // namespace
}  // namespace kvd::shard
