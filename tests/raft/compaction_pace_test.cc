#include "raft/rocks/compaction_pace.h"

#include "gtest/gtest.h"

namespace kvd::raft {
namespace {

TEST(CompactionPace, TheFloorRisesWithTheBacklog) {
  CompactionPace pace;
  pace.set_flushed_files_max(8);
  pace.set_flushed_files(4);
  EXPECT_EQ(pace.Floor(), kCompactionFloor);
  pace.set_flushed_files(6);
  EXPECT_EQ(pace.Floor(), 0.5);
  pace.set_flushed_files(9);
  EXPECT_EQ(pace.Floor(), 1);
  pace.set_flushed_files_max(18);
  EXPECT_EQ(pace.Floor(), kCompactionFloor);
}

TEST(CompactionPace, NothingIsSlowedDuringAHurry) {
  CompactionPace pace;
  {
    Hurry hurry;
    EXPECT_EQ(pace.Floor(), 1);
  }
  EXPECT_EQ(pace.Floor(), kCompactionFloor);
}

}  // namespace
}  // namespace kvd::raft
