#include "server/request/txn/lock_queue.h"

#include <random>

#include "gtest/gtest.h"

namespace kvd::service {
namespace {

bool WritesInto(const LockClaim& writer, const LockClaim& other) {
  for (const auto& [key, written] : writer.keys) {
    bool used = other.keys.contains(key);
    for (const KeyRange& range : other.ranges) used = used || range.Contains(key);
    if (written && used) return true;
  }
  return false;
}

bool ClaimsConflict(const LockClaim& a, const LockClaim& b) {
  return !(a.single_entry && b.single_entry) && (WritesInto(a, b) || WritesInto(b, a));
}

LockClaim RandomClaim(std::mt19937& random) {
  auto key = [&] { return std::string(1, static_cast<char>('a' + random() % 8)); };
  LockClaim claim;
  claim.single_entry = random() % 3 == 0;
  for (auto n = random() % 4; n > 0; --n) claim.keys[key()] = random() % 2 == 0;
  if (random() % 5 == 0) claim.ranges.push_back({key(), random() % 2 == 0 ? "" : "hh"});
  return claim;
}

TEST(LockQueue, GrantsExactlyTheClaimsWithoutAnEarlierConflict) {
  std::mt19937 random(1);
  LockQueue queue;
  std::map<LockQueue::Ticket, LockClaim> claims;
  for (int step = 0; step < 5000; ++step) {
    if (random() % 16 >= claims.size()) {
      LockClaim claim = RandomClaim(random);
      bool free = queue.IsFree(claim);
      LockQueue::Ticket ticket = queue.Enqueue(claim, 1, [] {});
      ASSERT_EQ(queue.IsGranted(ticket), free);
      claims[ticket] = claim;
    } else {
      auto victim = std::next(claims.begin(), static_cast<int>(random() % claims.size()));
      queue.Release(claims.extract(victim).key());
    }
    for (auto it = claims.begin(); it != claims.end(); ++it) {
      auto conflicts = [&](const auto& other) { return ClaimsConflict(it->second, other.second); };
      ASSERT_EQ(queue.IsGranted(it->first), std::none_of(claims.begin(), it, conflicts)) << step;
    }
  }
}

TEST(LockQueue, ARetryOvertakesWaitersButNotTheHolder) {
  LockQueue queue;
  LockClaim claim;
  claim.keys["k"] = true;
  std::string order;
  LockQueue::Ticket holder = queue.Enqueue(claim, 1, nullptr);
  queue.Enqueue(claim, 1, [&] { order += "new "; });
  LockQueue::Ticket retry = queue.Enqueue(claim, 2, [&] { order += "retry "; });
  EXPECT_FALSE(queue.IsGranted(retry));
  queue.Release(holder);
  EXPECT_EQ(order, "retry ");
  queue.Release(retry);
  EXPECT_EQ(order, "retry new ");
}

}  // namespace
}  // namespace kvd::service
