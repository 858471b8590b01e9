#include "server/cluster/standby/spans.h"

#include <set>

#include "gtest/gtest.h"
#include "proto/foundation/runtime/random.h"

namespace kvd::node {
namespace {

// A key, and whether its earlier versions are meant.
using KeyPart = std::pair<std::string, bool>;

std::string SpanKey(uint64_t n) { return n == 0 ? "" : std::string(1, static_cast<char>('a' + n)); }

std::set<KeyPart> PartsOf(const Spans& spans) {
  std::set<KeyPart> parts;
  for (const Span& span : spans) {
    for (uint64_t n = 0; n < 10; ++n) {
      if (!RangeOf(span).Contains(SpanKey(n))) continue;
      parts.emplace(SpanKey(n), false);
      if (span.start() != SpanKey(n) || span.start_after() == 0) parts.emplace(SpanKey(n), true);
    }
  }
  return parts;
}

TEST(Spans, JoiningAndSplittingKeepExactlyTheVersions) {
  struct Owner {
    GroupId group;
  };
  Random random(1);
  for (int i = 0; i < 2'000; ++i) {
    Spans spans;
    for (uint64_t count = random.Below(5); count > 0; --count) {
      const uint64_t start = random.Below(9);
      *spans.Add() = SpanOf({SpanKey(start), SpanKey(random.Between(start + 1, 10) % 10)});
      spans.rbegin()->set_start_after(random.Below(2));
    }
    const Spans joined = Normalized(spans);
    const std::set<KeyPart> parts = PartsOf(spans);
    ASSERT_EQ(PartsOf(joined), parts);
    std::map<std::string, Owner> shards;
    for (uint64_t n = 0; n < 10; ++n) {
      ASSERT_EQ(HasKey(joined, SpanKey(n)), parts.contains({SpanKey(n), false}));
      if (n == 0 || random.Chance(0.4)) shards[SpanKey(n)] = {GroupId(random.Between(2, 4))};
    }
    std::set<KeyPart> split;
    for (const auto& [group, own] : SplitByGroup(joined, shards)) {
      for (const KeyPart& part : PartsOf(own)) {
        ASSERT_EQ(std::prev(shards.upper_bound(part.first))->second.group, group);
        split.insert(part);
      }
    }
    ASSERT_EQ(split, parts);
  }
}

}  // namespace
}  // namespace kvd::node
