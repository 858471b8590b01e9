// Entries that are in no cache, for several followers at a time.
#include "raft/host/replica/cold_entries.h"

#include <deque>

#include "gtest/gtest.h"
#include "tests/inline_loop.h"

namespace kvd::raft {
namespace {

class NoFile : public PieceSource {
 public:
  int ReadPiece(uint64_t, size_t, std::string*) const override { return 0; }
};

// Has every entry on the disk alone, far from the others.
class ColdStore : public LogStore {
 public:
  absl::StatusOr<std::vector<GroupLog>> Load() override { return std::vector<GroupLog>(); }
  void Write(Loop*, std::vector<LogWrite>, Task) override {}
  std::vector<EntryPtr> Read(GroupId, Index from, Index, size_t) const override {
    uint64_t offset = from.value() << 30;
    Attempt* attempt = Attempt::Current();
    if (attempt != nullptr && attempt->Find(file_.get(), offset, 1) == nullptr) {
      attempt->Miss(file_, offset, 1);
      return {};
    }
    auto entry = std::make_shared<Entry>();
    entry->index = from;
    return {entry};
  }

 private:
  const std::shared_ptr<const PieceSource> file_ = std::make_shared<NoFile>();
};

// Fetches when it is told to.
class HandReader : public DiskReader {
 public:
  void Fetch(std::shared_ptr<Pieces> pieces, Loop*, Task then) override {
    orders.emplace_back(std::move(pieces), std::move(then));
  }
  void Finish(size_t i) {
    for (Pieces::Piece* piece : orders.at(i).first->Missing()) piece->fetched = true;
    orders.at(i).second();
  }
  std::deque<std::pair<std::shared_ptr<Pieces>, Task>> orders;
};

class ColdEntriesTest : public testing::Test {
 protected:
  // The index of what is read; 0 while it is being fetched.
  uint64_t Read(uint64_t index) {
    auto entries = entries_.Read(Index(index), Index(index + 1), 0);
    return entries ? entries->at(0)->index.value() : 0;
  }

  ColdStore store_;
  InlineLoop loop_;
  HandReader reader_;
  int told_ = 0;
  ColdEntries entries_{&store_, GroupId(2), LoopDisk(&loop_, &reader_), [this] { ++told_; }};
};

TEST_F(ColdEntriesTest, EachFollowerGetsItsOwn) {
  EXPECT_EQ(Read(5), 0u);
  EXPECT_EQ(Read(50), 0u);
  EXPECT_EQ(Read(5), 0u);
  ASSERT_EQ(reader_.orders.size(), 2u) << "what is being fetched is not asked for again";
  reader_.Finish(1);
  EXPECT_EQ(told_, 1);
  EXPECT_EQ(Read(5), 0u);
  EXPECT_EQ(Read(50), 50u);
  reader_.Finish(0);
  EXPECT_EQ(told_, 2);
  EXPECT_EQ(Read(5), 5u);
}

// Followers that have moved on leave nothing behind that keeps others out.
TEST_F(ColdEntriesTest, WhatNobodyCameBackForIsDropped) {
  for (uint64_t i = 1; i <= 100; ++i) {
    EXPECT_EQ(Read(i), 0u);
    reader_.Finish(reader_.orders.size() - 1);
  }
  EXPECT_EQ(Read(100), 100u);
}

TEST_F(ColdEntriesTest, NobodyIsToldOfWhatWasForgotten) {
  EXPECT_EQ(Read(5), 0u);
  entries_.Forget();
  reader_.Finish(0);
  EXPECT_EQ(told_, 0);
}

TEST_F(ColdEntriesTest, WithoutAReaderTheLoopReads) {
  ColdEntries alone(&store_, GroupId(2), LoopDisk(&loop_, nullptr), [] {});
  auto entries = alone.Read(Index(7), Index(8), 0);
  ASSERT_TRUE(entries && entries->size() == 1);
  EXPECT_EQ(entries->front()->index, Index(7));
}

}  // namespace
}  // namespace kvd::raft
