// A simulated standby with wrong clocks or a slow link, and the roles after its promotion.
#include "gtest/gtest.h"
#include "server/controller/standby/standby_role.h"
#include "tests/sim/scenarios/scenario_world.h"
#include "tests/sim/standby/site.h"

namespace kvd::sim {
namespace {

class Takeover : public testing::Test {
 protected:
  using Status = v1::StandbyStatus;
  static constexpr int64_t kHourMillis = 3'600'000;
  static constexpr uint64_t kTtlMillis = 600'000;

  void SetUp() override {
    standby_.Connect(&primary_, milliseconds(20));
    primary_.Connect(&standby_, milliseconds(20));
    Elapse(10);
    for (Site* site : {&primary_, &standby_}) site->world().Settle();
    client::RequestItem put;
    put.mutable_put()->set_key("session");
    put.mutable_put()->set_ttl_ms(kTtlMillis);
    ASSERT_EQ(Ask(&primary_, put).status(), absl::OkStatus());
    written_at_ = Now();
    Follow(&standby_, &primary_);
  }

  static WorldOptions Options(uint64_t seed, Scheduler* scheduler) {
    return {
        .seed = seed, .clients = 0, .retention = std::chrono::minutes(10), .scheduler = scheduler};
  }
  MonotonicTime Now() { return primary_.world().scheduler().now(); }
  void Elapse(int seconds) { primary_.world().Elapse(std::chrono::seconds(seconds)); }
  static absl::StatusOr<client::ResponseItem> Ask(Site* site, const client::RequestItem& item) {
    return Asker(&site->world(), 2000, 3).Ask(item, std::chrono::seconds(20));
  }
  Status Await(Site* site, const std::function<bool(const Status&)>& done) {
    absl::StatusOr<Status> status = site->Ask();
    for (int i = 0; i < 60 && !(status.ok() && done(*status)); ++i, status = site->Ask()) Elapse(1);
    EXPECT_TRUE(status.ok() && done(*status)) << site->Describe();
    return status.value_or(Status());
  }
  void Follow(Site* site, Site* primary) {
    v1::ChangeStandbyRequest request;
    request.mutable_follow()->add_addresses(primary->PeerAddresses().front());
    request.mutable_follow()->set_history_percent(100);
    ASSERT_EQ(site->Ask(request).status(), absl::OkStatus());
    Await(site, [](const Status& now) { return now.state() == Status::FOLLOWING; });
    Elapse(3);
  }
  void Promote(Site* site, bool planned, bool replaces = false) {
    v1::ChangeStandbyRequest request;
    request.mutable_promote()->set_planned(planned);
    request.mutable_promote()->set_replace_primary(replaces);
    ASSERT_EQ(site->Ask(request).status(), absl::OkStatus());
    Await(site, [](const Status& now) { return now.state() == Status::PRIMARY; });
  }
  void Restart(Site* site, int64_t wall_offset_ms, int down_seconds) {
    for (auto& [id, store] : site->world().stores()) store->Crash();
    Elapse(down_seconds);
    for (auto& [id, store] : site->world().stores()) {
      store->set_wall_offset_ms(wall_offset_ms);
      store->Start();
    }
    Elapse(20);
  }
  void CutLink(bool cut) {
    for (Site* site : {&primary_, &standby_}) site->world().network().peer_cut = cut;
  }
  absl::Status Read(Site* site, uint64_t staleness_ms = 0) {
    client::RequestItem get;
    get.mutable_get()->set_key("session");
    if (staleness_ms != 0) {
      get.mutable_get()->mutable_read()->set_consistency(v1::ReadOptions::BOUNDED_STALE);
      get.mutable_get()->mutable_read()->set_staleness_ms_max(staleness_ms);
    }
    return Ask(site, get).status();
  }
  // The key's age when it has expired at the promoted standby.
  Duration Lifetime() {
    client::RequestItem get;
    get.mutable_get()->set_key("session");
    while (Ask(&standby_, get).value().get().has_version()) Elapse(1);
    return Now() - written_at_;
  }

  StandbyReport report_;
  Site primary_{Options(1, nullptr), &report_};
  Site standby_{Options(2, &primary_.world().scheduler()), &report_};
  MonotonicTime written_at_;
};

TEST_F(Takeover, ATtlCountsTheDowntimeOfAStandbyByThePrimarysTime) {
  Restart(&standby_, kHourMillis, 400);
  Restart(&standby_, 0, 100);
  Promote(&standby_, /*planned=*/true);
  EXPECT_NEAR(static_cast<double>(Lifetime() / milliseconds(1)), kTtlMillis, 4'000);
}

TEST_F(Takeover, ATtlOmitsTheDowntimeOfAStandbyWithoutItsPrimary) {
  Elapse(500);
  CutLink(true);
  Restart(&standby_, kHourMillis, 30);
  Promote(&standby_, /*planned=*/false);
  const Duration extension = Lifetime() - milliseconds(kTtlMillis);
  EXPECT_GE(extension, Duration::zero());
  EXPECT_LE(extension, std::chrono::seconds(60));
}

TEST_F(Takeover, AStandbyTellsThePrimarysExpiryTimes) {
  Site behind(Options(3, &primary_.world().scheduler()), &report_);
  behind.Connect(&primary_, milliseconds(20));
  Elapse(10);
  Restart(&behind, -kHourMillis, 1);
  Follow(&behind, &primary_);
  client::RequestItem get;
  get.mutable_get()->set_key("session");
  auto expiry_ms = [&](Site* site) {
    return static_cast<double>(MillisOf(Timestamp(Ask(site, get)->get().version().expires_at())));
  };
  EXPECT_TRUE(Ask(&behind, get)->get().header().read_only());
  EXPECT_FALSE(Ask(&primary_, get)->get().header().read_only());
  EXPECT_NEAR(expiry_ms(&behind), expiry_ms(&primary_), 2'000);
}

TEST_F(Takeover, TheLagDoesNotDependOnTheStandbysClock) {
  for (int64_t offset_ms : {-kHourMillis, kHourMillis}) {
    Restart(&standby_, offset_ms, 1);
    EXPECT_EQ(Read(&standby_, 5'000), absl::OkStatus());
    const Status status = Await(&standby_, [](const Status&) { return true; });
    EXPECT_LT(status.lag_ms(), 2'000u);
    EXPECT_NEAR(static_cast<double>(status.clock_offset_ms()), static_cast<double>(offset_ms),
                3'000);
    CutLink(true);
    Elapse(10);
    EXPECT_TRUE(absl::IsFailedPrecondition(Read(&standby_, 5'000)));
    EXPECT_EQ(Read(&standby_, 20'000), absl::OkStatus());
    Restart(&standby_, offset_ms, 1);
    EXPECT_FALSE(Read(&standby_, 60'000).ok()) << "the lag is unknown";
    CutLink(false);
  }
}

TEST_F(Takeover, AReplacedPrimaryRefusesReadsAfterItsRestartWithoutItsSuccessor) {
  CutLink(true);
  Promote(&standby_, /*planned=*/false, /*replaces=*/true);
  EXPECT_TRUE(standby_.Ask()->replacement_pending());
  EXPECT_EQ(Read(&primary_), absl::OkStatus());
  CutLink(false);
  Await(&standby_, [](const Status& now) { return !now.replacement_pending(); });
  CutLink(true);
  Restart(&primary_, 0, 1);
  EXPECT_EQ(ReasonOf(Read(&primary_)), ErrorReason::kReplaced);
  EXPECT_EQ(ReasonOf(Read(&primary_, 60'000)), ErrorReason::kReplaced);
  EXPECT_EQ(primary_.world().store(1).node().role().kind(), v1::ClusterRole::REPLACED);
}

TEST_F(Takeover, AReplacedPrimaryThatIsPromotedAgainIsNotReplacedByTheSameNotice) {
  Restart(&standby_, kHourMillis, 1);
  Promote(&standby_, /*planned=*/true);
  Await(&standby_, [](const Status& now) { return !now.replacement_pending(); });
  Promote(&primary_, /*planned=*/false);
  for (Site* site : {&primary_, &standby_})
    Await(site, [](const Status& now) { return !now.other_primaries().empty(); });
  EXPECT_EQ(Read(&primary_), absl::OkStatus());
}

TEST_F(Takeover, APromotedStandbyCanReplaceItsPrimaryLater) {
  Promote(&standby_, /*planned=*/false);
  Await(&primary_, [](const Status& now) { return !now.other_primaries().empty(); });
  Promote(&standby_, /*planned=*/false, /*replaces=*/true);
  Await(&standby_, [](const Status& now) { return !now.replacement_pending(); });
  EXPECT_EQ(ReasonOf(Read(&primary_)), ErrorReason::kReplaced);
}

TEST_F(Takeover, TwoPrimariesAreReportedUntilEitherForgetsTheOther) {
  Promote(&standby_, /*planned=*/false);
  for (Site* site : {&primary_, &standby_})
    Await(site, [](const Status& now) { return !now.other_primaries().empty(); });
  v1::ChangeStandbyRequest forget;
  forget.set_forget(kCluster.value());
  ASSERT_EQ(primary_.Ask(forget).status(), absl::OkStatus());
  Restart(&primary_, 0, 1);
  for (Site* site : {&primary_, &standby_})
    EXPECT_TRUE(Await(site, [](const Status&) { return true; }).other_primaries().empty());
}

// The first attempt may have been applied, so the refusal must not be final.
TEST_F(Takeover, ARetryAtAFormerPrimaryHasNoDefiniteOutcome) {
  client::RequestItem item;
  item.mutable_put()->set_key("order");
  const uint64_t token = Ask(&primary_, item)->write().version();
  Promote(&standby_, /*planned=*/true);
  v1::Writer* writer = item.mutable_put()->mutable_header()->mutable_writer();
  writer->set_client_id(1);
  writer->set_sequence(1);
  writer->set_attempt(2);
  writer->set_token(token);
  World& world = primary_.world();
  std::optional<absl::Status> refusal;
  world.network().endpoints[1].on_request(
      item, [&](const client::ResponseItem& response) { refusal = service::ErrorOf(response); });
  ASSERT_TRUE(world.Await([&] { return refusal.has_value(); }));
  EXPECT_EQ(ReasonOf(*refusal), ErrorReason::kSessionExpired) << *refusal;
}

class SlowLink : public Takeover {
 protected:
  static constexpr uint64_t kValueBytes = 8'000'000;

  PeerLink& link() { return standby_.world().network().peer; }
  // Returns the version of a value that does not compress.
  uint64_t PutLargeValue() {
    client::RequestItem put;
    put.mutable_put()->set_key("large");
    put.mutable_put()->mutable_value()->resize(kValueBytes);
    for (char& byte : *put.mutable_put()->mutable_value()) byte = static_cast<char>(random_.Next());
    return Ask(&primary_, put).value().write().version();
  }
  void AwaitCopy(uint64_t version) {
    Await(&standby_, [version](const Status& now) { return now.replicated() >= version; });
  }

  Random random_{1};
};

TEST_F(SlowLink, ALargeValueIsSentOnce) {
  link().delay = milliseconds(150);
  link().bytes_per_second = 250'000;
  link().bytes = 0;
  const uint64_t version = PutLargeValue();
  Elapse(20);
  EXPECT_TRUE(standby_.Ask()->primary_responds()) << "the offers are not held up";
  AwaitCopy(version);
  EXPECT_LT(link().bytes, kValueBytes * 1.05);
}

TEST_F(SlowLink, ATransferContinuesAfterAnInterruption) {
  link().bytes_per_second = 500'000;
  link().bytes = 0;
  const uint64_t version = PutLargeValue();
  Elapse(10);
  CutLink(true);
  Elapse(8);
  CutLink(false);
  AwaitCopy(version);
  EXPECT_LT(link().bytes, kValueBytes * 1.2);
}

TEST_F(SlowLink, ATransferIsRepeatedIfThePrimaryRestarts) {
  link().bytes_per_second = 1'000'000;
  const uint64_t version = PutLargeValue();
  Elapse(3);
  Restart(&primary_, 0, 1);
  AwaitCopy(version);
}

}  // namespace
}  // namespace kvd::sim
