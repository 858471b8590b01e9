// The measured storage of prefixes equals a model's, whatever is written during the scans.
#include "server/group/usage/usage_map.h"

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "proto/foundation/runtime/random.h"
#include "proto/types/error.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/mvcc/version.h"
#include "tests/sim/memory/memory_engine.h"

namespace kvd::shard {
namespace {

constexpr GroupId kGroup{2};

class MeasuredGroup {
 public:
  explicit MeasuredGroup(uint64_t seed) : random_(seed) {}

  void Step() {
    uint64_t draw = random_.Below(100);
    if (draw < 55) return Write();
    if (draw < 92) return static_cast<void>(Measure());
    if (draw < 97) {
      Timestamp& horizon = draw < 94 ? horizons_.safe_point : horizons_.recent;
      horizon = Timestamp(random_.Between(horizon.value(), horizons_.now.value()));
    } else {
      Configure();
    }
  }

  void Configure() {
    std::vector<QuotaShare> shares;
    for (const char* prefix : {"", "1", "12", "2", "33"}) {
      if (random_.Below(4) != 0) shares.push_back({{prefix, kQuotaBytesMin}, {}, {}});
    }
    map_.SetQuotas(shares);
    served_ = {"", random_.Below(3) == 0 ? "25" : "9"};
    map_.SetServed({served_});
  }

  // Begins a scan or finishes it. Returns false if none is due.
  bool Measure() {
    now_ += std::chrono::seconds(1);
    if (result_) {
      map_.Finish(*result_, now_);
      result_.reset();
      return true;
    }
    std::optional<UsageMap::Due> due = map_.Next(horizons_, now_);
    if (!due) return false;
    map_.Begin(*due);
    UsageScan scan(&engine_, kGroup, due->range, horizons_, random_.Between(1, 5'000));
    while (scan.Step()) {
    }
    result_ = scan.result();
    return true;
  }

  StorageUsage Expected(const std::string& prefix) const {
    StorageUsage usage;
    for (const auto& [key, bytes] : live_) usage.live += Counts(key, prefix) ? bytes : 0;
    for (const auto& [key, bytes, since] : history_) {
      if (!Counts(key, prefix) || since <= horizons_.safe_point) continue;
      usage += {.history = bytes, .recent = since > horizons_.recent ? bytes : 0};
    }
    return usage;
  }
  const UsageMap& map() const { return map_; }

 private:
  bool Counts(const std::string& key, const std::string& prefix) const {
    return key.starts_with(prefix) && served_.Contains(key);
  }

  void Write() {
    std::string key = absl::StrCat(random_.Between(10, 35), random_.Below(3));
    bool deletes = random_.Below(4) == 0;
    std::string value(deletes ? 0 : random_.Below(500), 'v');
    storage::Version version{.kind = deletes ? storage::VersionKind::kTombstone
                                             : storage::VersionKind::kValue};
    version.value = value;
    horizons_.now = horizons_.now + 1;
    auto batch = engine_.NewBatch();
    batch->Put(storage::VersionKey(kGroup, key, horizons_.now), storage::Encode(version));
    ASSERT_TRUE(engine_.Write(*batch).ok());
    uint64_t bytes = key.size() + value.size() + 64;
    history_.emplace_back(key, live_[key] + (deletes ? bytes : 0), horizons_.now);
    live_[key] = deletes ? 0 : bytes;
    map_.NoteWrite(key, bytes, deletes);
  }

  Random random_;
  storage::MemoryEngine engine_;
  UsageMap map_;
  KeyRange served_;
  UsageHorizons horizons_;
  MonotonicTime now_;
  std::optional<UsageMeasurement> result_;
  std::map<std::string, uint64_t> live_;
  std::vector<std::tuple<std::string, uint64_t, Timestamp>> history_;
};

TEST(UsageMap, BoundsTheValuesAtAllTimesAndBecomesExact) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    MeasuredGroup group(seed);
    group.Configure();
    for (int step = 0; step < 400; ++step) {
      group.Step();
      for (const auto& [prefix, account] : group.map().accounts()) {
        if (!account.complete) continue;
        ASSERT_GE(account.measured.live + account.measured.unmeasured, group.Expected(prefix).live)
            << "seed " << seed << ", step " << step;
      }
    }
    for (int scans = 0; group.Measure(); ++scans) ASSERT_LT(scans, 1'000) << "seed " << seed;
    for (const auto& [prefix, account] : group.map().accounts())
      ASSERT_TRUE(account.complete && account.measured == group.Expected(prefix))
          << "seed " << seed;
  }
}

TEST(QuotaAccount, RefusesOnlyOnACurrentMeasurement) {
  QuotaAccount account;
  account.quota = {"p", 1'000};
  auto verdict = [&account]() -> std::string {
    absl::Status status = account.CheckWrite();
    return status.ok() ? "ok" : ReasonOf(status) == ErrorReason::kBusy ? "busy" : "refused";
  };
  account.measured = {.live = 900, .unmeasured = 199};
  EXPECT_EQ(verdict(), "ok");
  account.measured.unmeasured = 200;
  EXPECT_EQ(verdict(), "busy");
  account.measured = {.live = 1'000};
  EXPECT_EQ(verdict(), "refused");
  account.oldest_change = account.last_delete = 5;
  EXPECT_EQ(verdict(), "busy");
  account.oldest_change = kNoChange;
  account.measured = {.history = 1'000'000, .recent = 9'999};
  EXPECT_EQ(verdict(), "ok");
  account.elsewhere.recent = 1;
  account.Tick(MonotonicTime());
  EXPECT_EQ(verdict(), "busy");
  account.Tick(MonotonicTime() + std::chrono::seconds(3));
  EXPECT_EQ(verdict(), "refused");
}

}  // namespace
}  // namespace kvd::shard
