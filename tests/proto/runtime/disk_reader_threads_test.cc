// The threads that read files for loops: many pieces at a time, each caller told once all of its
// own are there, and all of them told when the threads stop.
#include "proto/foundation/runtime/disk_reader_threads.h"

#include <algorithm>
#include <cerrno>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "gtest/gtest.h"
#include "tests/inline_loop.h"

namespace kvd {
namespace {

// A disk whose reads wait until they are let through.
class Gate {
 public:
  // Returns once the gate is open.
  void Pass() {
    std::unique_lock<std::mutex> lock(mutex_);
    most_ = std::max(most_, ++inside_);
    changed_.notify_all();
    changed_.wait(lock, [this] { return open_; });
    --inside_;
  }
  void Open() {
    std::lock_guard<std::mutex> lock(mutex_);
    open_ = true;
    changed_.notify_all();
  }
  // Whether so many reads wait here at once, before long.
  bool AwaitInside(size_t reads) {
    std::unique_lock<std::mutex> lock(mutex_);
    return changed_.wait_for(lock, std::chrono::seconds(20), [&] { return inside_ == reads; });
  }
  size_t most() {
    std::lock_guard<std::mutex> lock(mutex_);
    return most_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  size_t inside_ = 0;
  size_t most_ = 0;
  bool open_ = false;
};

class GatedFile : public PieceSource {
 public:
  explicit GatedFile(Gate* gate, int error = 0) : gate_(gate), error_(error) {}
  int ReadPiece(uint64_t offset, size_t bytes, std::string* out) const override {
    if (gate_ != nullptr) gate_->Pass();
    if (error_ == 0) out->assign(bytes, static_cast<char>('a' + offset % 26));
    return error_;
  }

 private:
  Gate* const gate_;  // null: reads at once
  const int error_;
};

// Pieces that lie apart from each other.
std::shared_ptr<Pieces> Need(const std::shared_ptr<const PieceSource>& file, uint64_t count) {
  auto pieces = std::make_shared<Pieces>();
  for (uint64_t i = 0; i < count; ++i) pieces->Note(file, i * 1'001, 10);
  return pieces;
}

// Counts calls, on whichever thread they come.
class Calls {
 public:
  Task Next() {
    return [this] {
      std::lock_guard<std::mutex> lock(mutex_);
      ++count_;
      changed_.notify_all();
    };
  }
  bool Await(int count) {
    std::unique_lock<std::mutex> lock(mutex_);
    return changed_.wait_for(lock, std::chrono::seconds(20), [&] { return count_ == count; });
  }
  int count() {
    std::lock_guard<std::mutex> lock(mutex_);
    return count_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  int count_ = 0;
};

TEST(DiskReaderThreads, ReadManyPiecesAtATime) {
  InlineLoop loop;
  Gate gate;
  Calls done;
  DiskReaderThreads threads(8);
  auto file = std::make_shared<const GatedFile>(&gate);
  auto first = Need(file, 5), second = Need(file, 20);
  threads.Fetch(first, &loop, done.Next());
  EXPECT_TRUE(gate.AwaitInside(5));
  threads.Fetch(second, &loop, done.Next());
  EXPECT_TRUE(gate.AwaitInside(8));
  EXPECT_EQ(done.count(), 0);
  gate.Open();
  ASSERT_TRUE(done.Await(2));
  EXPECT_EQ(gate.most(), 8u);
  EXPECT_EQ(threads.reads(), 25u);
  EXPECT_TRUE(second->Missing().empty());
  for (uint64_t i = 0; i < 20; ++i) {
    const Pieces::Piece* piece = second->Find(file.get(), i * 1'001, 10);
    ASSERT_NE(piece, nullptr);
    EXPECT_EQ(piece->data, std::string(10, static_cast<char>('a' + i * 1'001 % 26)));
  }
}

TEST(DiskReaderThreads, ASlowReadHoldsUpNobodyElse) {
  InlineLoop loop;
  Gate gate;
  Calls slow, quick;
  DiskReaderThreads threads(2);
  threads.Fetch(Need(std::make_shared<const GatedFile>(&gate), 1), &loop, slow.Next());
  ASSERT_TRUE(gate.AwaitInside(1));
  auto file = std::make_shared<const GatedFile>(nullptr);
  for (int i = 1; i <= 10; ++i) {
    threads.Fetch(Need(file, 3), &loop, quick.Next());
    ASSERT_TRUE(quick.Await(i));
  }
  EXPECT_EQ(slow.count(), 0);
  gate.Open();
  EXPECT_TRUE(slow.Await(1));
}

TEST(DiskReaderThreads, TellWhatCouldNotBeRead) {
  InlineLoop loop;
  Calls done;
  DiskReaderThreads threads(2);
  auto file = std::make_shared<const GatedFile>(nullptr, EIO);
  auto pieces = Need(file, 1);
  threads.Fetch(pieces, &loop, done.Next());
  ASSERT_TRUE(done.Await(1));
  ASSERT_NE(pieces->Find(file.get(), 0, 10), nullptr);
  EXPECT_EQ(pieces->Find(file.get(), 0, 10)->error, EIO);
}

TEST(DiskReaderThreads, NothingMissingIsToldAtOnce) {
  InlineLoop loop;
  Calls done;
  DiskReaderThreads threads(2);
  threads.Fetch(std::make_shared<Pieces>(), &loop, done.Next());
  EXPECT_EQ(done.count(), 1);
}

TEST(DiskReaderThreads, StopCallsEverybodyBack) {
  InlineLoop loop;
  Gate gate;
  Calls done;
  DiskReaderThreads threads(2);
  auto file = std::make_shared<const GatedFile>(&gate);
  std::vector<std::shared_ptr<Pieces>> all;
  for (int i = 0; i < 10; ++i) {
    all.push_back(Need(file, 3));
    threads.Fetch(all.back(), &loop, done.Next());
  }
  ASSERT_TRUE(gate.AwaitInside(2));
  std::thread stop([&] { threads.Stop(); });
  // From now on who asks is called back at once, unread.
  int asked = 10;
  for (; done.count() == 0; ++asked) threads.Fetch(Need(file, 1), &loop, done.Next());
  gate.Open();
  stop.join();
  EXPECT_EQ(done.count(), asked);
  EXPECT_EQ(threads.reads(), 2u);
  EXPECT_FALSE(all.back()->Missing().empty());
  threads.Stop();
}

}  // namespace
}  // namespace kvd
