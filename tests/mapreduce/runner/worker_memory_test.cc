// The worker processes of a store stay within their common memory budget.
#include "mapreduce/runner/resources/worker_memory.h"

#include <atomic>
#include <thread>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/mapreduce/runner/stores.h"
#include "tests/mapreduce/worker/worker_fixture.h"

namespace kvd::jobs {
namespace {

constexpr uint64_t kMiB = 1 << 20;

TEST(WorkerShareTest, AJobThatDoesNotFitGetsALowerLimit) {
  JobSpec spec;
  spec.map.kind = CodeKind::kBuiltin;
  const JobLimits limits{.memory_bytes = 400 * kMiB};
  EXPECT_EQ(ShareOf(spec, limits, 1024 * kMiB).reserved_bytes, 0u);
  spec.map.kind = spec.reduce.kind = CodeKind::kLua;
  EXPECT_EQ(ShareOf(spec, limits, 1024 * kMiB).limit_bytes, 400 * kMiB);
  EXPECT_EQ(ShareOf(spec, limits, 1024 * kMiB).reserved_bytes, 848 * kMiB);
  spec.combine.kind = CodeKind::kLua;
  EXPECT_EQ(ShareOf(spec, limits, 1024 * kMiB).limit_bytes, 232 * kMiB);
  EXPECT_EQ(ShareOf(spec, limits, 1024 * kMiB).reserved_bytes, 1024 * kMiB);
  EXPECT_EQ(ShareOf(spec, limits, UINT64_MAX).limit_bytes, 400 * kMiB);
}

TEST(WorkerMemoryTest, AReservationWaitsForAnEarlierOne) {
  WorkerMemory memory(100);
  Cancellation never, cancelled;
  cancelled.Set();
  std::atomic<bool> released = false;
  std::thread second;
  {
    WorkerMemory::Reservation first(&memory, 60, never);
    EXPECT_TRUE(WorkerMemory::Reservation(&memory, 40, cancelled).granted());
    EXPECT_FALSE(WorkerMemory::Reservation(&memory, 41, cancelled).granted());
    EXPECT_FALSE(WorkerMemory::Reservation(&memory, 41, never, std::chrono::seconds(0)).granted());
    second = std::thread([&] {
      EXPECT_TRUE(WorkerMemory::Reservation(&memory, 100, never).granted());
      EXPECT_TRUE(released);
    });
    released = true;
  }
  second.join();
}

using WorkerBudgetTest = mapreduce::WorkerTest;

TEST_F(WorkerBudgetTest, AScriptBeyondTheBudgetFailsWithThatCause) {
  host_.memory_bytes = 88 * kMiB;
  Stores stores(1, host_);
  stores.cluster.rows["k"] = "v";
  JobSpec spec;
  spec.inputs = {KeyRange{}};
  spec.map = Script("function map(k, v) emit(k, #string.rep('x', 1 << 20)) end");
  EXPECT_TRUE(stores.Run(spec, 1, 1).ok());
  spec.map = Script("function map(k, v) emit(k, #string.rep('x', 22 << 20)) end");
  EXPECT_THAT(stores.Run(spec, 1, 1).failed.reason,
              testing::HasSubstr("of memory, its share of the container's memory limit"));
}

}  // namespace
}  // namespace kvd::jobs
