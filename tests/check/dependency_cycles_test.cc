// Histories known to be good, and one with each anomaly.
#include "tests/check/dependency_cycles.h"

#include <map>

#include "gtest/gtest.h"
#include "proto/foundation/runtime/random.h"

namespace kvd::check {
namespace {

ListOperation Append(const std::string& key, uint64_t element) { return {key, true, element, {}}; }
ListOperation Read(const std::string& key, std::vector<uint64_t> found) {
  return {key, false, 0, std::move(found)};
}
// All at the same time, unless they say otherwise.
ListTransaction Did(std::vector<ListOperation> operations, uint64_t began = 0,
                    uint64_t ended = 1'000) {
  return {std::move(operations), ListTransaction::Outcome::kCommitted, began, ended};
}
Anomaly In(const std::vector<ListTransaction>& history) { return FindAnomaly(history).anomaly; }

TEST(DependencyCycles, AnOrderIsFoundWhereThereIsOne) {
  EXPECT_EQ(In({}), Anomaly::kNone);
  EXPECT_EQ(In({Did({Append("x", 1), Append("y", 1)}), Did({Read("x", {1}), Append("y", 2)}),
                Did({Read("x", {}), Read("y", {})}), Did({Read("y", {1, 2})})}),
            Anomaly::kNone);
}

TEST(DependencyCycles, EachAnomalyIsNamed) {
  ListTransaction aborted = Did({Append("x", 1)});
  aborted.outcome = ListTransaction::Outcome::kAborted;
  EXPECT_EQ(In({aborted, Did({Read("x", {1})})}), Anomaly::kAbortedRead);
  EXPECT_EQ(In({Did({Append("x", 1), Append("x", 2)}), Did({Read("x", {1})})}),
            Anomaly::kIntermediateRead);
  EXPECT_EQ(In({Did({Append("x", 1)}), Did({Append("x", 2)}), Did({Read("x", {1, 2})}),
                Did({Read("x", {2})})}),
            Anomaly::kLostOrder);
  // Each comes first in one key.
  EXPECT_EQ(In({Did({Append("x", 1), Append("y", 1)}), Did({Append("x", 2), Append("y", 2)}),
                Did({Read("x", {1, 2}), Read("y", {2, 1})})}),
            Anomaly::kWriteCycle);
  // Each sees what the other one writes.
  EXPECT_EQ(In({Did({Append("x", 1), Read("y", {1})}), Did({Append("y", 1), Read("x", {1})})}),
            Anomaly::kInformationCycle);
  // A part of a write is seen, another one is not.
  EXPECT_EQ(In({Did({Append("x", 1), Append("y", 1)}), Did({Read("x", {1}), Read("y", {})}),
                Did({Read("y", {1})})}),
            Anomaly::kSingleAntiCycle);
  // Write skew: neither sees the other.
  EXPECT_EQ(In({Did({Read("x", {}), Append("y", 1)}), Did({Read("y", {}), Append("x", 1)}),
                Did({Read("x", {1}), Read("y", {1})})}),
            Anomaly::kAntiCycle);
  // It was over before the read began.
  EXPECT_EQ(In({Did({Append("x", 1)}, 0, 10), Did({Read("x", {})}, 20, 30),
                Did({Read("x", {1})}, 40, 50)}),
            Anomaly::kRealTime);
}

TEST(DependencyCycles, RandomHistories) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Random random(seed);
    std::map<std::string, std::vector<uint64_t>> lists;
    std::vector<ListTransaction> history;
    for (uint64_t t = 1; t <= 200; ++t) {
      ListTransaction next = Did({}, 10 * t, 10 * t + random.Below(50));
      for (const char* key : {"a", "b", "c"}) {
        if (random.Chance(0.5)) next.operations.push_back(Read(key, lists[key]));
        if (!random.Chance(0.5)) continue;
        next.operations.push_back(Append(key, t));
        lists[key].push_back(t);
      }
      history.push_back(std::move(next));
    }
    Finding found = FindAnomaly(history);
    ASSERT_EQ(found.anomaly, Anomaly::kNone) << "seed " << seed << ": " << found.why;
    // One that reads a key as it was long ago, but another one as it is.
    ListTransaction torn = Did({Read("a", lists["a"]), Read("b", {lists["b"][0]})}, 5'000, 5'001);
    history.push_back(torn);
    EXPECT_NE(FindAnomaly(history).anomaly, Anomaly::kNone) << "seed " << seed;
  }
}

}  // namespace
}  // namespace kvd::check
