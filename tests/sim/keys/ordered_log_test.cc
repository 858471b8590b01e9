// A log of ordered keys under all faults, while its shards split and move. The world checks its
// scans and watches against the stored versions. KVD_LOG_SEEDS sets the number of seeds.
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/sim_session.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {
namespace {

class OrderedLog : public ExtraWork {
 public:
  explicit OrderedLog(World* world)
      : world_(*world),
        loop_(&world->scheduler(), 1.0, 0),
        caller_(&world->network(), &loop_, 2600),
        session_(&loop_, &caller_, SessionOptionsFor(3)) {}

  void SetUp() override {}
  void Start(bool) override { Next(); }
  void Stop() override { timer_.reset(); }
  void Finish() override {
    ASSERT_TRUE(world_.Await([this] { return pending_ == 0; }, std::chrono::minutes(1)));
  }

  void Check() override {
    std::map<std::string, std::string> keys;  // by value
    auto note = [&](const std::string& key, Timestamp at, const storage::Version& version) {
      EXPECT_EQ(key.substr(0, 18), absl::StrCat("o/", absl::Hex(at.value(), absl::kZeroPad16)));
      EXPECT_TRUE(keys.emplace(version.value, key).second) << version.value << " was put twice";
      return true;
    };
    for (const auto& [start, shard] : world_.state()->shards().shards()) {
      const auto& shards = world_.state()->shards();
      const KeyRange range = shards.RangeOf(shards.Find(shard.id)).Intersection({"o/", "o0"});
      if (range.Empty()) continue;
      const auto& group = *world_.Leader(shard.group)->node().groups().Find(shard.group)->group;
      ASSERT_TRUE(group.reader().Scan({.range = range, .at = group.meta().clock}, note).ok());
    }
    for (const auto& [value, key] : expected_) EXPECT_EQ(keys[value], key) << value;
  }

  size_t checked() const { return expected_.size(); }

 private:
  void Next() {
    Random& random = loop_.random();
    if (pending_ < 6) Append();
    if (random.Chance(0.3)) ReadTail();
    if (random.Chance(0.04)) {
      const OutsideOfLoops as_an_operator;
      world_.Reshape(random, last_key_);
    }
    timer_ = loop_.After(milliseconds(random.Between(1, 40)), [this] {
      auto fired = std::move(timer_);
      Next();
    });
  }

  // The range ends before the placeholders, whose own locks would make the scan wait.
  void ReadTail() {
    v1::ScanRequest request;
    request.mutable_range()->set_start(last_key_);
    request.mutable_range()->set_end("o/0e");
    NodeStore& store = world_.AnyStoreThere(loop_.random());
    if (store.running()) world_.Scan(store, request);
  }

  void Append() {
    client::RequestItem item;
    // With another primary key, the log's group is often a participant.
    if (loop_.random().Chance(0.5)) {
      v1::BatchOperation* other = item.mutable_batch()->add_operations();
      other->set_key(absl::StrCat("c/", loop_.random().Below(50)));
      other->mutable_put();
    }
    for (uint64_t left = loop_.random().Between(1, 2); left > 0; --left) {
      v1::BatchOperation* put = item.mutable_batch()->add_operations();
      put->set_key("o/");
      put->mutable_ordered_put()->set_value(std::to_string(++count_));
    }
    Submit(item, [this, item, before = last_key_](const client::ResponseItem& response) mutable {
      for (int i = 0; i < item.batch().operations_size(); ++i) {
        const std::string& value = item.batch().operations(i).ordered_put().value();
        if (value.empty()) continue;
        const std::string& key = response.batch().items(i).key();
        EXPECT_LT(std::exchange(before, key), key);
        expected_[value] = key;
        last_key_ = std::max(last_key_, key);
        if (loop_.random().Chance(0.3)) Consume(value, key);
      }
    });
  }

  // The key may not be resolved yet.
  void Consume(const std::string& value, const std::string& key) {
    client::RequestItem item;
    item.mutable_delete_()->set_key(key);
    expected_.erase(value);
    Submit(item, [this, value](const client::ResponseItem& response) {
      EXPECT_TRUE(response.write().existed()) << value;
      expected_[value] = "";
    });
  }

  void Submit(const client::RequestItem& item,
              const std::function<void(const client::ResponseItem&)>& applied) {
    ++pending_;
    session_.Submit(item, loop_.Now() + kCallDeadline, [this, applied](const auto& response) {
      --pending_;
      EXPECT_FALSE(absl::IsInvalidArgument(response.status())) << response.status();
      if (response.ok()) applied(*response);
    });
  }

  World& world_;
  SimLoop loop_;
  SimCaller caller_;
  client::Session session_;
  std::unique_ptr<Timer> timer_;
  int pending_ = 0;
  uint64_t count_ = 0;
  std::string last_key_ = "o/";
  std::map<std::string, std::string> expected_;  // keys by value; empty: deleted
};

TEST(OrderedKeys, EachAcknowledgedPutExistsOnceAndInOrder) {
  const char* given = std::getenv("KVD_LOG_SEEDS");
  const uint64_t seeds = given == nullptr ? 20 : std::stoull(given);
  size_t checked = 0;
  // The faults of a seed decide how many puts succeed, so further seeds may have to follow.
  for (uint64_t seed = 1; seed <= seeds || (checked <= 20 * seeds && seed <= 2 * seeds); ++seed) {
    SCOPED_TRACE(seed);
    World world({.seed = seed, .clients = 0});
    OrderedLog log(&world);
    world.Run(&log);
    checked += log.checked();
  }
  EXPECT_GT(checked, 20 * seeds);
}

}  // namespace
}  // namespace kvd::sim
