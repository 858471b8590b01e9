// Changes that are read from the engine, a few at a time, and the places between them.
#include "server/request/watch/history_scan.h"

#include "proto/foundation/runtime/random.h"
#include "tests/server/group/output_replica.h"

namespace kvd::watch {
namespace {

TEST(HistoryScan, GivesEveryChangeOnceAndInOrderHoweverFewAtATime) {
  shard::Replica replica;
  Random random(5);
  std::vector<ChangePoint> written;
  Timestamp begun = replica.now();
  for (int i = 0; i < 200; ++i) {
    std::string key = "k" + std::to_string(random.Below(20));
    replica.Apply(shard::Put(key, std::to_string(i)));
    if (KeyRange{"k1", "k5"}.Contains(key)) written.push_back({replica.now(), key});
  }
  ChangeFilter everything{v1::WatchRequest()};
  // A key has about ten versions, so small steps end within a key.
  for (auto [bytes, step] : {std::pair<size_t, size_t>{1, 1'000},
                             {100, 3},
                             {1'000'000, 1},
                             {1'000'000, 7},
                             {1'000'000, 1'000}}) {
    WatchBudgets budgets;
    budgets.step_versions_max = step;
    std::vector<ChangePoint> told;
    ChangePoint from = ChangePoint::After(begun);
    while (from < ChangePoint::After(replica.now())) {
      HistoryScan scan({"k1", "k5"}, from, replica.now(), bytes);
      size_t steps = 0;
      for (; !scan.done(); ++steps) {
        absl::Status read = scan.Step(*replica.group, everything, budgets);
        ASSERT_TRUE(read.ok()) << read;
      }
      EXPECT_GE(steps * step, scan.found().size());
      if (step == 7) scan.Limit(500);
      told.insert(told.end(), scan.found().begin(), scan.found().end());
      ASSERT_GT(scan.end(), from);
      from = scan.end();
    }
    EXPECT_EQ(told, written) << bytes;
  }
}

TEST(HistoryScan, TakesLinearTimeForManyChangesAtOneTimestamp) {
  constexpr int kKeys = 1'000;
  shard::Replica replica;
  ChangePoint from = ChangePoint::After(replica.now());
  shard::Command batch = shard::Put("k0", "v");
  for (int i = 1; i < kKeys; ++i)
    batch.operations.push_back(shard::Put("k" + std::to_string(i), "v").operations.front());
  replica.Apply(batch);
  replica.Apply(shard::Put("a", "later"));
  WatchBudgets budgets;
  budgets.step_versions_max = 10;
  std::vector<ChangePoint> found;
  int steps = 0;
  while (from < ChangePoint::After(replica.now())) {
    HistoryScan scan(KeyRange(), from, replica.now(), /*bytes_max=*/1'000);
    for (; !scan.done(); ++steps)
      ASSERT_TRUE(scan.Step(*replica.group, ChangeFilter{v1::WatchRequest()}, budgets).ok());
    found.insert(found.end(), scan.found().begin(), scan.found().end());
    from = scan.end();
  }
  EXPECT_EQ(found.size(), kKeys + 1);
  EXPECT_TRUE(std::is_sorted(found.begin(), found.end()));
  EXPECT_LT(steps, kKeys);
}

TEST(ChangePoint, IsReadAsItWasWrittenAndNothingElseIs) {
  ChangePoint point{Timestamp(77), std::string("k\0", 2)};
  EXPECT_EQ(DecodeChangePoint(Encode(point)), point);
  EXPECT_EQ(ChangePoint::After(Timestamp(5)).resolved(), Timestamp(5));
  Random random(3);
  for (int i = 0; i < 1'000; ++i) {
    std::string bytes = Encode(point);
    bytes[random.Below(bytes.size())] = static_cast<char>(random.Below(256));
    bytes.resize(random.Below(bytes.size() + 1));
    auto read = DecodeChangePoint(bytes);
    if (read.has_value()) {
      EXPECT_EQ(Encode(*read), bytes);
    }
  }
}

TEST(ChangePage, LeavesATimestampThatIsCutToTheNextOne) {
  Events page;
  auto add = [&](uint64_t at, const std::string& key) {
    v1::WatchEvent* event = page.Add();
    event->set_key(key);
    event->mutable_version()->set_version(at);
  };
  add(5, "a");
  add(6, "a");
  add(6, "b");
  ChangePoint end{Timestamp(6), "c"};
  LeaveCutTimestamp(&page, &end);
  EXPECT_EQ(page.size(), 1);
  EXPECT_EQ(end, (ChangePoint{Timestamp(6), ""}));
  // One that is larger than a message comes in parts.
  end = {Timestamp(5), "b"};
  LeaveCutTimestamp(&page, &end);
  EXPECT_EQ(page.size(), 1);
  EXPECT_EQ(end.key, "b");
}

TEST(ChangePage, NamesTheFieldThatIsWrong) {
  auto why = [](const std::function<void(v1::WatchRequest*)>& spoil) {
    v1::WatchRequest request;
    spoil(&request);
    return std::string(CheckWatch(request).message());
  };
  EXPECT_EQ(why([](auto*) {}), "");
  EXPECT_NE(why([](auto* r) { r->set_resume("x"); }).find("resume"), std::string::npos);
  EXPECT_NE(why([](auto* r) { r->set_value_matches("("); }).find("value_matches"),
            std::string::npos);
  EXPECT_NE(why([](auto* r) { r->set_progress_ms(1); }).find("progress_ms"), std::string::npos);
  EXPECT_NE(why([](auto* r) { r->set_page_bytes(1); }).find("page_bytes"), std::string::npos);
  EXPECT_NE(why([](auto* r) {
              r->mutable_range()->set_start("b"), r->mutable_range()->set_end("a");
            }).find("range"),
            std::string::npos);
}

}  // namespace
}  // namespace kvd::watch
