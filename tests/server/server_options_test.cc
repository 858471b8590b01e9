#include "server/daemon/config/server_options.h"

#include <gtest/gtest.h>

namespace kvd::server {
namespace {

ServerOptions With(uint64_t cores, uint64_t loops) {
  ServerOptions options;
  options.cores = cores;
  options.loops = loops;
  return options;
}

TEST(ServerOptions, ThereIsALoopForEveryFourCores) {
  EXPECT_EQ(LoopsOf(With(1, 0)), 1u);
  EXPECT_EQ(LoopsOf(With(7, 0)), 1u);
  EXPECT_EQ(LoopsOf(With(8, 0)), 2u);
  EXPECT_EQ(LoopsOf(With(31, 0)), 7u);
  EXPECT_EQ(LoopsOf(With(128, 0)), 8u);
}

TEST(ServerOptions, LoopsThatAreAskedForAreMade) {
  EXPECT_EQ(LoopsOf(With(1, 3)), 3u);
  EXPECT_EQ(LoopsOf(With(128, 64)), 64u);
}

}  // namespace
}  // namespace kvd::server
