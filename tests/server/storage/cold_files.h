// A state on RocksDB of which neither RocksDB nor the system has anything in memory, read as a loop
// reads it, beside an engine in memory that holds the same.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "gtest/gtest.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/runtime/attempt.h"
#include "proto/foundation/runtime/disk_reader.h"
#include "proto/foundation/runtime/random.h"
#include "proto/foundation/runtime/running_loop.h"
#include "server/storage/mvcc/mvcc_reader.h"
#include "server/storage/rocks/rocks_engine.h"
#include "tests/inline_loop.h"
#include "tests/scratch_directory.h"
#include "tests/sim/memory/memory_engine.h"

namespace kvd::storage {

// Of reads of this thread from files so many get through before one fails; 0: none fails.
extern thread_local int disk_fails_every;

class ColdFiles : public testing::Test {
 protected:
  static constexpr GroupId kGroup{1};
  static constexpr uint64_t kKeys = 1'000;

  ColdFiles();

  static std::string KeyOf(uint64_t i);
  // Versions of keys at random, at times of their own, to both engines.
  void WriteMany();

  // As a loop does it: again and again until all that it needs is in memory.
  template <class Read>
  auto InAttempts(Read read) {
    InlineLoop loop;
    RunsLoop runs_loop(&loop);
    std::shared_ptr<Pieces> pieces;
    for (int attempts = 1;; ++attempts) {
      {
        Attempt attempt(&pieces);
        auto result = read();
        if (attempt.whole()) {
          attempts_ += attempts;
          return result;
        }
      }
      KVD_CHECK(attempts < 1'000);
      disk_fails_every = fails_every_;
      LoopDisk(&loop, nullptr).Fetch(pieces, [] {});
      disk_fails_every = 0;
      if (meanwhile_) {
        MayWaitForDisk may_wait;
        meanwhile_();
      }
    }
  }

  // Gets a key, or scans a part either way, as of any time: both engines must give the same.
  void ReadSomething();

  Random random_{20};
  ScratchDirectory directory_;
  std::unique_ptr<RocksEngine> engine_;
  MemoryEngine memory_;
  Timestamp clock_;
  std::function<void()> meanwhile_;  // called while the disk reads
  int fails_every_ = 0;              // reads of the disk: then DATA_LOSS is right as well
  int attempts_ = 0;
  int errors_ = 0;

 private:
  using Text = absl::StatusOr<std::string>;

  void Write(const std::function<void(WriteBatch&)>& write);
  void Expect(const Text& got, const Text& wanted);
};

}  // namespace kvd::storage
