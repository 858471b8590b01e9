#include "server/group/etcd/lease_buckets.h"

#include "gtest/gtest.h"
#include "proto/foundation/runtime/random.h"
#include "tests/sim/memory/memory_engine.h"

namespace kvd::etcd {
namespace {

TEST(LeaseBuckets, ACopyFollowsGrantsAndRevocationsWithFewBuckets) {
  Random random(1);
  storage::MemoryEngine engine;
  Keyspace copy;
  std::map<int64_t, int64_t> granted;
  for (int round = 0; round < 50; ++round) {
    const uint64_t changes = round == 0 ? 5'000 : random.Below(4);
    for (uint64_t i = 0; i < changes; ++i) {
      const auto id = static_cast<int64_t>(random.Between(1, 8'000));
      if (granted.erase(id) == 0 || random.Chance(0.3))
        granted[id] = static_cast<int64_t>(random.Between(1, 99));
    }
    const LeaseTtls leases(granted.begin(), granted.end());
    const LeaseBuckets differing = DifferingBuckets(leases, LeaseDigests(TtlsOf(copy)));
    EXPECT_LE(differing.buckets.size(), changes);
    ReplaceBuckets(differing, GroupId(2), Timestamp(9), &copy, engine.NewBatch().get());
    ASSERT_EQ(TtlsOf(copy), leases);
  }
}

}  // namespace
}  // namespace kvd::etcd
