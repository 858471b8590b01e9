// Reading files on a loop without waiting for the disk: which pieces are read, when an attempt
// counts, and when a look-up is made again.
#include "proto/foundation/runtime/attempt.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "proto/foundation/runtime/disk_reader.h"
#include "proto/foundation/runtime/random.h"
#include "proto/foundation/runtime/running_loop.h"
#include "tests/inline_loop.h"

namespace kvd {
namespace {

// Each byte tells where it is.
class TestFile : public PieceSource {
 public:
  explicit TestFile(size_t bytes) {
    for (size_t i = 0; i < bytes; ++i) contents_ += static_cast<char>(i * 7 + i / 256);
  }
  int ReadPiece(uint64_t offset, size_t bytes, std::string* out) const override {
    ++reads;
    *out = offset < contents_.size() ? contents_.substr(offset, bytes) : "";
    return 0;
  }
  const std::string& contents() const { return contents_; }

  mutable int reads = 0;

 private:
  std::string contents_;
};

void FetchNow(std::shared_ptr<Pieces> pieces) {
  InlineLoop loop;
  LoopDisk(&loop, nullptr).Fetch(std::move(pieces), [] {});
}

// As a file does it: from what was fetched for the attempt, else noted as missing.
std::optional<std::string> ReadIn(Attempt& attempt, const std::shared_ptr<const TestFile>& file,
                                  uint64_t offset, size_t bytes) {
  const Pieces::Piece* piece = attempt.Find(file.get(), offset, bytes);
  if (piece == nullptr) {
    attempt.Miss(file, offset, bytes);
    return std::nullopt;
  }
  size_t from = std::min<size_t>(offset - piece->offset, piece->data.size());
  return piece->data.substr(from, bytes);
}

class PiecesTest : public testing::Test {
 protected:
  // Has the bytes fetched if they are missing, and expects to find them after that.
  void Read(uint64_t offset, size_t bytes) {
    if (pieces_->Find(file_.get(), offset, bytes) == nullptr) {
      pieces_->Note(file_, offset, bytes);
      FetchNow(pieces_);
    }
    const Pieces::Piece* piece = pieces_->Find(file_.get(), offset, bytes);
    ASSERT_NE(piece, nullptr) << bytes << " bytes at " << offset;
    ASSERT_LE(piece->offset, offset);
    ASSERT_TRUE(pieces_->Missing().empty());
    size_t from = std::min<size_t>(offset - piece->offset, piece->data.size());
    const std::string& all = file_->contents();
    ASSERT_EQ(piece->data.substr(from, bytes),
              offset < all.size() ? all.substr(offset, bytes) : "");
  }

  const std::shared_ptr<TestFile> file_ = std::make_shared<TestFile>(10'000);
  std::shared_ptr<Pieces> pieces_ = std::make_shared<Pieces>();
};

TEST_F(PiecesTest, EachReadForwardsIsTwiceAsLargeAsTheLastOne) {
  for (uint64_t offset = 0; offset < 6'300; offset += 100) Read(offset, 100);
  EXPECT_EQ(file_->reads, 6);  // 100, 200, 400, 800, 1,600, 3,200
}

TEST_F(PiecesTest, EachReadBackwardsIsTwiceAsLargeAsTheLastOne) {
  for (uint64_t offset = 9'900; offset >= 3'700; offset -= 100) Read(offset, 100);
  EXPECT_EQ(file_->reads, 6);
}

TEST_F(PiecesTest, PlacesApartAreReadAsTheyAreAskedFor) {
  for (uint64_t offset = 0; offset < 5'000; offset += 1'000) Read(offset, 100);
  EXPECT_EQ(file_->reads, 5);
  EXPECT_EQ(pieces_->bytes(), 500u);
}

TEST_F(PiecesTest, NoReadAheadBeyondItsLimit) {
  constexpr size_t kBytes = Pieces::kReadAheadMax / 2 + 1;
  auto large = std::make_shared<TestFile>(8 * kBytes);
  for (uint64_t offset : {uint64_t{0}, uint64_t{kBytes}}) {
    pieces_->Note(large, offset, kBytes);
    FetchNow(pieces_);
  }
  EXPECT_EQ(pieces_->Find(large.get(), kBytes, kBytes)->bytes, Pieces::kReadAheadMax);
}

TEST_F(PiecesTest, AtLeastSoManyBytesAtATime) {
  pieces_ = std::make_shared<Pieces>(4'000);
  Read(1'000, 10);
  Read(4'990, 10);
  EXPECT_EQ(file_->reads, 1);
}

TEST_F(PiecesTest, EndsOfTheFile) {
  Read(9'990, 10);
  Read(9'950, 100);  // beyond the end: what there is
  Read(20'000, 10);  // nothing
  Read(100, 100);
  Read(0, 100);  // nothing lies before it
}

TEST_F(PiecesTest, WhatIsNotedTwiceIsReadOnce) {
  pieces_->Note(file_, 100, 100);
  pieces_->Note(file_, 120, 10);
  EXPECT_EQ(pieces_->Missing().size(), 1u);
}

// A large read backwards begins before a piece that was read on its own.
TEST_F(PiecesTest, APieceInTheWayHidesNothing) {
  Read(1'000, 10);
  Read(1'100, 1'000);
  Read(1'010, 90);
  Read(500, 2'000);
}

TEST_F(PiecesTest, WhateverTheOrderOneFetchIsEnough) {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    Random random(seed);
    pieces_ = std::make_shared<Pieces>(random.Chance(0.2) ? 300 : 0);
    uint64_t offset = random.Below(10'000);
    for (int i = 0; i < 100; ++i) {
      size_t bytes = random.Between(1, random.Chance(0.1) ? 1'000 : 60);
      ASSERT_NO_FATAL_FAILURE(Read(offset, bytes)) << "seed " << seed;
      auto next = random.Below(3);
      if (next == 0) offset = random.Below(10'000);
      if (next == 1) offset += bytes;
      if (next == 2) offset -= std::min<uint64_t>(offset, random.Between(1, 60));
    }
  }
}

TEST_F(PiecesTest, AbsorbsWhatIsFetched) {
  Read(0, 100);
  Pieces more;
  more.Note(file_, 500, 100);
  auto fetched = std::make_shared<Pieces>();
  fetched->Note(file_, 300, 100);
  FetchNow(fetched);
  pieces_->Absorb(fetched.get());
  pieces_->Absorb(&more);
  EXPECT_NE(pieces_->Find(file_.get(), 300, 100), nullptr);
  EXPECT_EQ(pieces_->Find(file_.get(), 500, 100), nullptr);
  EXPECT_EQ(pieces_->bytes(), 200u);
  EXPECT_EQ(fetched->bytes(), 0u);
}

TEST(Attempt, IsWholeOnceAllIsFetched) {
  auto file = std::make_shared<const TestFile>(1'000);
  std::shared_ptr<Pieces> pieces;
  {
    Attempt attempt(&pieces);
    EXPECT_EQ(Attempt::Current(), &attempt);
    EXPECT_TRUE(attempt.whole());
    EXPECT_EQ(pieces, nullptr);
    EXPECT_FALSE(ReadIn(attempt, file, 10, 20));
    EXPECT_FALSE(ReadIn(attempt, file, 500, 20));
    EXPECT_FALSE(attempt.whole());
    EXPECT_TRUE(Attempt::HasMissed());
    EXPECT_FALSE(Attempt::IsAgain());
  }
  EXPECT_EQ(Attempt::Current(), nullptr);
  EXPECT_FALSE(Attempt::HasMissed());
  EXPECT_EQ(pieces->Missing().size(), 2u);
  FetchNow(pieces);
  Attempt again(&pieces);
  EXPECT_TRUE(Attempt::IsAgain());
  EXPECT_EQ(ReadIn(again, file, 10, 20), file->contents().substr(10, 20));
  EXPECT_EQ(ReadIn(again, file, 500, 20), file->contents().substr(500, 20));
  EXPECT_TRUE(again.whole());
  EXPECT_FALSE(Attempt::HasMissed());
}

TEST(Attempt, AnInnerOneCountsByItself) {
  auto file = std::make_shared<const TestFile>(1'000);
  std::shared_ptr<Pieces> outer_pieces, inner_pieces;
  Attempt outer(&outer_pieces);
  {
    Attempt inner(&inner_pieces);
    ReadIn(inner, file, 0, 10);
    EXPECT_TRUE(Attempt::HasMissed());
  }
  EXPECT_EQ(Attempt::Current(), &outer);
  EXPECT_FALSE(Attempt::HasMissed());
  EXPECT_EQ(outer_pieces, nullptr);
}

TEST(Attempt, ARehearsalIsNeverWhole) {
  std::shared_ptr<Pieces> pieces;
  {
    Attempt rehearsal = Attempt::Rehearsal(&pieces);
    EXPECT_FALSE(rehearsal.whole());
    EXPECT_TRUE(Attempt::HasMissed());
  }
  EXPECT_EQ(pieces, nullptr);  // it needed nothing
}

TEST(Attempt, WhoMayWaitIsInNone) {
  std::shared_ptr<Pieces> pieces;
  Attempt rehearsal = Attempt::Rehearsal(&pieces);
  InlineLoop loop;
  RunsLoop runs_loop(&loop);
  EXPECT_TRUE(IsHeldUpByDisk());
  {
    MayWaitForDisk may_wait;
    { MayWaitForDisk inner; }
    EXPECT_EQ(Attempt::Current(), nullptr);
    EXPECT_FALSE(Attempt::HasMissed());
    EXPECT_FALSE(IsHeldUpByDisk());
  }
  EXPECT_EQ(Attempt::Current(), &rehearsal);
  EXPECT_TRUE(IsHeldUpByDisk());
}

// Reads only when it is told to.
class HeldReader : public DiskReader {
 public:
  void Fetch(std::shared_ptr<Pieces> pieces, Loop* loop, Task then) override {
    waiting_.push_back([pieces = std::move(pieces), loop, then = std::move(then)]() mutable {
      FetchNow(pieces);
      loop->Post(std::move(then));
    });
  }
  void ReadAll() {
    for (Task& read : std::exchange(waiting_, {})) read();
  }
  size_t waiting() const { return waiting_.size(); }

 private:
  std::vector<Task> waiting_;
};

class LookUpTest : public testing::Test {
 protected:
  // Reads the first bytes of the file, in an attempt or as one who may wait.
  bool Try(const LoopDisk& disk) {
    return look_up_->Try(
        disk,
        [this] {
          ++calls_;
          Attempt* attempt = Attempt::Current();
          if (attempt != nullptr) value_ = ReadIn(*attempt, file_, 0, 10);
        },
        [this] { ++told_; });
  }

  const std::shared_ptr<const TestFile> file_ = std::make_shared<const TestFile>(1'000);
  InlineLoop loop_;
  HeldReader reader_;
  std::unique_ptr<LookUp> look_up_ = std::make_unique<LookUp>();
  int calls_ = 0;
  int told_ = 0;
  std::optional<std::string> value_;
};

TEST_F(LookUpTest, AsksAgainOnceItIsThere) {
  LoopDisk disk(&loop_, &reader_);
  EXPECT_FALSE(Try(disk));
  EXPECT_TRUE(look_up_->fetching());
  // Nothing is asked while the disk reads.
  EXPECT_FALSE(Try(disk));
  EXPECT_EQ(calls_, 1);
  EXPECT_EQ(reader_.waiting(), 1u);
  reader_.ReadAll();
  EXPECT_FALSE(look_up_->fetching());
  EXPECT_EQ(told_, 1);
  EXPECT_TRUE(Try(disk));
  EXPECT_EQ(value_, file_->contents().substr(0, 10));
  // The next one begins with nothing.
  EXPECT_FALSE(Try(disk));
}

TEST_F(LookUpTest, TellsNothingOnceItIsGone) {
  EXPECT_FALSE(Try({&loop_, &reader_}));
  look_up_ = nullptr;
  reader_.ReadAll();
  EXPECT_EQ(told_, 0);
}

TEST_F(LookUpTest, WaitsWhereNobodyReadsForTheLoop) {
  EXPECT_TRUE(Try({&loop_, nullptr}));
  EXPECT_EQ(calls_, 1);
  EXPECT_FALSE(value_);
}

}  // namespace
}  // namespace kvd
