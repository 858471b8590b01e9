// The setting history-retention-s, which overrides the retention of the stores.
#include <string>

#include "gtest/gtest.h"
#include "proto/types/history_error.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

using std::chrono::seconds;

class Retention : public testing::Test {
 protected:
  void Set(uint64_t retention_s) {
    world_.Do(shardctrler::SetCommand("history-retention-s", retention_s));
  }

  // Keeps the clocks of both groups moving.
  void WriteFor(int duration_s) {
    for (int i = 0; i < duration_s; ++i) {
      for (const char* key : {"a", "p"}) ASSERT_TRUE(world_.asker().Put(key, "later").ok());
      world_.Elapse(seconds(1));
    }
  }

  // Returns a timestamp at which both groups have the value "earlier".
  Timestamp Mark() {
    for (const char* key : {"a", "p"}) EXPECT_TRUE(world_.asker().Put(key, "earlier").ok());
    client::RequestItem get;
    get.mutable_get()->set_key("p");
    return Timestamp(world_.asker().Ask(get, seconds(10))->get().version().version());
  }

  absl::StatusOr<std::string> ReadAt(const std::string& key, Timestamp at) {
    client::RequestItem get;
    get.mutable_get()->set_key(key);
    get.mutable_get()->mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
    get.mutable_get()->mutable_read()->set_timestamp(at.value());
    auto response = world_.asker().Ask(get, seconds(10));
    if (!response.ok()) return response.status();
    return response->get().version().value();
  }

  void ExpectRetained(Timestamp mark) {
    for (const char* key : {"a", "p"}) {
      auto value = ReadAt(key, mark);
      ASSERT_TRUE(value.ok()) << key << ": " << value.status();
      EXPECT_EQ(*value, "earlier");
    }
  }

  void ExpectDiscarded(Timestamp mark) {
    for (const char* key : {"a", "p"}) {
      std::optional<Timestamp> oldest = OldestRetained(ReadAt(key, mark).status());
      ASSERT_TRUE(oldest.has_value()) << key;
      EXPECT_GT(*oldest, mark);
    }
  }

  ScenarioWorld world_{
      Layout{.stores = 6, .groups = {{4, 5, 6}, {4, 5, 6}}, .retention = seconds(20)}};
};

TEST_F(Retention, ALongerSettingHoldsUntilItIsReset) {
  Set(3600);
  Timestamp mark = Mark();
  WriteFor(40);
  ExpectRetained(mark);
  Set(0);
  WriteFor(10);
  ExpectDiscarded(mark);
  world_.Finish();
}

TEST_F(Retention, AShorterSettingTakesEffectWithoutARestart) {
  Timestamp mark = Mark();
  WriteFor(5);
  ExpectRetained(mark);
  Set(2);
  WriteFor(8);
  ExpectDiscarded(mark);
  world_.Finish();
}

// Their leaders want a safe point according to their own retention, and say so in their first
// report.
TEST_F(Retention, StoresThatHaveNotHeardOfTheSettingDiscardNothing) {
  Set(3600);
  Timestamp mark = Mark();
  WriteFor(40);
  world_.Crash({1, 2, 3, 4, 5, 6});
  for (uint64_t store : {4, 5, 6}) world_.store(store).Start();
  world_.Elapse(seconds(20));
  world_.StartAll();
  WriteFor(10);
  ExpectRetained(mark);
  // The controller's promise binds pins and jobs as well.
  EXPECT_LT(world_.Leader(shardctrler::kControllerGroup)
                ->node()
                .groups()
                .Find(shardctrler::kControllerGroup)
                ->jobs->state()
                .ids()
                .granted,
            mark);
  world_.Finish();
}

}  // namespace
}  // namespace kvd::sim
