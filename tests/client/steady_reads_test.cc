#include "client/lib/session/steady_reads.h"

#include "gtest/gtest.h"

namespace kvd::client {
namespace {

MonotonicTime At(int64_t ms) { return MonotonicTime(milliseconds(ms)); }

v1::MultiGetResponse Answer(uint64_t unchanged_ms, bool one_instant = false) {
  v1::MultiGetResponse answer;
  answer.set_unchanged_us(unchanged_ms * 1000);
  answer.set_one_instant(one_instant);
  return answer;
}

TEST(SteadyReads, OneGroupAnswersAsOfOneInstant) {
  SteadyReads reads;
  reads.Note(At(0), At(10), Answer(0, true));
  EXPECT_TRUE(reads.AtOneInstant());
  // The second answer is of another one.
  reads.Note(At(10), At(20), Answer(0, true));
  EXPECT_FALSE(reads.AtOneInstant());
}

TEST(SteadyReads, KeysMustHaveBeenThereSinceTheTransactionBegan) {
  SteadyReads reads;
  reads.Note(At(0), At(10), Answer(12));
  EXPECT_TRUE(reads.AtOneInstant());
  reads.Note(At(30), At(40), Answer(50));
  EXPECT_TRUE(reads.AtOneInstant());
  reads.Note(At(50), At(60), Answer(59));
  EXPECT_FALSE(reads.AtOneInstant());
}

// Answers of older stores.
TEST(SteadyReads, WhatIsNotToldIsNotKnown) {
  SteadyReads reads;
  reads.Note(At(0), At(0), v1::MultiGetResponse());
  EXPECT_FALSE(reads.AtOneInstant());
}

}  // namespace
}  // namespace kvd::client
