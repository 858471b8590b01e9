// The gaps ahead of ascending keys never contain a key that has been written since their search.
#include "server/storage/mvcc/key_gaps.h"

#include <map>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "proto/foundation/runtime/random.h"

namespace kvd::storage {
namespace {

TEST(KeyGaps, AGapFollowsAscendingWrites) {
  KeyGaps gaps;
  gaps.Add({"q/1000", "q0"}, Timestamp(5));
  EXPECT_FALSE(gaps.Contains("q/1000", Timestamp(4)));
  EXPECT_FALSE(gaps.Contains("q0", Timestamp(5)));
  for (int number = 1000; number < 2000; ++number) {
    const std::string key = absl::StrCat("q/", number);
    ASSERT_TRUE(gaps.Contains(key, Timestamp(5)));
    gaps.Remove(key);
    ASSERT_FALSE(gaps.Contains(key, Timestamp(5)));
  }
  gaps.Remove("q/" + std::string(1000, '9'));
  EXPECT_FALSE(gaps.Contains("q/" + std::string(1000, '9'), Timestamp(5)));
}

TEST(KeyGaps, APrefixWithManyLookupsIsACandidateOnce) {
  KeyGaps gaps;
  gaps.NoteAbsent("other/10000000");
  for (int number = 10'000'000; number < 10'000'032; ++number)
    gaps.NoteAbsent(absl::StrCat("q/", number));
  EXPECT_EQ(gaps.TakeCandidate(32), (KeyRange{"q/", "q0"}));
  EXPECT_EQ(gaps.TakeCandidate(32), std::nullopt);
}

TEST(KeyGaps, OverlappingRangesNeverKeepAWrittenKey) {
  auto key_of = [](uint64_t number) { return absl::StrCat("k", 1000 + number); };
  Random random(1);
  KeyGaps gaps;
  std::map<uint64_t, Timestamp> absent_since;
  size_t found = 0;
  for (Timestamp now(1); now < Timestamp(20'000); now = now + 1) {
    const uint64_t first = random.Below(500), end = first + random.Between(1, 6);
    if (random.Chance(0.5)) {
      gaps.Add({key_of(first), key_of(end)}, now);
      for (uint64_t number = first; number < end; ++number) absent_since.emplace(number, now);
    } else {
      gaps.Remove(key_of(first));
      absent_since.erase(first);
    }
    const uint64_t number = random.Below(500);
    const Timestamp at(now.value() - random.Below(std::min<uint64_t>(now.value(), 100)));
    if (!gaps.Contains(key_of(number), at)) continue;
    ++found;
    ASSERT_TRUE(absent_since.contains(number) && absent_since[number] <= at) << number;
  }
  EXPECT_GT(found, 1000u);
}

}  // namespace
}  // namespace kvd::storage
