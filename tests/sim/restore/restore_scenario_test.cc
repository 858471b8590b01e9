// Restores that the controller drives, under crashes, shard moves and failures of the target.
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/sim/backup/schedule_calls.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

// Backs up the keys a/N, and restores them as r/N, which lie in two groups.
class StoreRestores : public testing::TestWithParam<uint64_t> {
 protected:
  static constexpr char kBucket[] = "s3://bucket/restored";
  static constexpr uint64_t kKeys = 150;

  void SetUp() override {
    world_.targets().encrypted = GetParam() % 2 == 0;
    for (int round = 0; round < 3; ++round) {
      ChangeKeys();
      if (round == 2) expected_ = live_;
      request_.mutable_source()->set_timestamp(BackUp().restorable());
    }
    ChangeKeys();
    request_.mutable_source()->set_chain(BackUp().chain());
    request_.mutable_source()->set_prefix("a/");
    request_.mutable_source()->set_into("r/");
    request_.set_id(GetParam());
    request_.set_target(kBucket);
    request_.set_bytes_per_second(20'000);
    request_.set_detached(true);
    std::string start = "r/";
    for (const char* end : {"r/12", "r/3", "r/77", "r0"}) {
      v1::KeyRange* keys = request_.add_parts()->mutable_keys();
      keys->set_start(std::exchange(start, end));
      keys->set_end(end);
    }
  }
  void TearDown() override { world_.Finish(); }

  void ChangeKeys() {
    for (int i = 0; i < 80; ++i) {
      const std::string name = absl::StrCat(random_.Below(kKeys));
      if (random_.Below(4) == 0) {
        client::RequestItem item;
        item.mutable_delete_()->set_key("a/" + name);
        ASSERT_TRUE(world_.asker().Ask(item, std::chrono::seconds(30)).ok());
        live_.erase(name);
        continue;
      }
      std::string& value = live_[name] = "v";
      for (uint64_t words = random_.Below(400); words > 0; --words)
        absl::StrAppend(&value, random_.Next());
      ASSERT_TRUE(world_.asker().Put("a/" + name, value).ok());
    }
  }

  v1::BackupScheduleStatus BackUp() {
    world_.Elapse(std::chrono::seconds(3));
    v1::ChangeScheduleRequest change;
    change.mutable_back_up()->set_target(kBucket);
    const uint64_t requested = ChangeSchedule(world_, random_, change).requested();
    for (int i = 0;; ++i, world_.Elapse(milliseconds(200))) {
      KVD_CHECK(i < 300);
      v1::BackupScheduleStatus status = ListSchedules(world_, random_).schedules(0);
      if (status.restorable() >= requested) return status;
    }
  }

  internal::v1::RestoreRecord AwaitEnd() {
    for (int i = 0;; ++i, world_.Elapse(std::chrono::seconds(1))) {
      internal::v1::RestoreRecord state = StartRestore(world_, random_, request_);
      if (state.finished() != 0) return state;
      KVD_CHECK_MSG(i < 600, state.ShortDebugString());
    }
  }

  std::map<std::string, std::string> Restored() {
    std::map<std::string, std::string> found;
    for (uint64_t n = 0; n < kKeys; ++n) {
      auto value = world_.asker().Get(absl::StrCat("r/", n));
      if (value.ok() && value->starts_with('v')) found[absl::StrCat(n)] = *value;
    }
    return found;
  }

  ScenarioWorld world_{Layout{.seed = GetParam(), .cuts = {"r/5"}}};
  Random random_{GetParam()};
  std::map<std::string, std::string> live_, expected_;
  internal::v1::RestoreRecord request_;
};

TEST_P(StoreRestores, WriteExactlyTheKeysOfTheTimestampUnderFaults) {
  v1::Quota* quota = request_.add_steps()->mutable_quota();
  quota->set_prefix("r/");
  quota->set_bytes(1 << 30);
  world_.targets().faults.failure = 0.005;
  if (GetParam() % 3 == 0)
    world_.Begin(shardctrler::MoveOf(world_.ShardAt("r/6").value(), world_.OwnerOf("r/1").value()));
  StartRestore(world_, random_, request_);
  for (int i = 0; i < 5; ++i) {
    world_.Elapse(milliseconds(random_.Below(2000)));
    ASSERT_TRUE(world_.Await([this] { return world_.state() != nullptr; }));
    world_.Crash({(i % 2 == 0 ? *world_.Leader() : world_.AnyStoreThere(random_)).id().value()});
    world_.Elapse(milliseconds(random_.Below(3000)));
    world_.StartAll();
  }
  const internal::v1::RestoreRecord state = AwaitEnd();
  EXPECT_EQ(state.error(), "");
  EXPECT_TRUE(state.failed_steps().empty());
  EXPECT_TRUE(Restored() == expected_);
}

TEST_P(StoreRestores, WriteNothingFromACorruptChain) {
  for (auto& [name, bytes] : world_.targets().bucket(kBucket).objects()) {
    if (name.find("/data/") != std::string::npos && name.ends_with("-0"))
      bytes[random_.Below(bytes.size())] ^= 1;
  }
  EXPECT_EQ(AwaitEnd().error_code(), static_cast<int>(absl::StatusCode::kDataLoss));
  EXPECT_TRUE(Restored().empty());
}

TEST_P(StoreRestores, OutliveTheirClientOnlyIfDetached) {
  request_.set_detached(GetParam() % 2 == 0);
  request_.set_bytes_per_second(1024);
  StartRestore(world_, random_, request_);
  world_.Elapse(std::chrono::seconds(40));
  EXPECT_EQ(AwaitEnd().error(), request_.detached() ? "" : "its client has exited");
  EXPECT_EQ(Restored().size(), request_.detached() ? expected_.size() : 0);
}

INSTANTIATE_TEST_SUITE_P(Seeds, StoreRestores, testing::Range<uint64_t>(1, 13));

}  // namespace
}  // namespace kvd::sim
