// RocksDB 7.8 ends an iteration early with status OK, or leaves rows out, where a file is damaged
// in certain places. The engine's iterators return every row or DATA_LOSS.
#include <rocksdb/db.h>
#include <rocksdb/metadata.h>

#include <filesystem>
#include <fstream>
#include <functional>
#include <random>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/rocks/rocks_engine.h"
#include "tests/scratch_directory.h"

namespace kvd::storage {
namespace {

constexpr int kRows = 8'000;
constexpr int kVersions = 400;

std::string RowKey(int i) { return absl::StrCat("row", absl::Dec(i, absl::kZeroPad5)); }

// Does not compress, so that files hold few rows.
std::string Noise(int seed) {
  std::mt19937_64 random(static_cast<uint64_t>(seed));
  std::string out;
  while (out.size() < 100) out += static_cast<char>(random());
  return out;
}

void FlipBit(const std::string& path, double where) {
  std::fstream io(path, std::ios::binary | std::ios::in | std::ios::out);
  auto at =
      static_cast<std::streamoff>(static_cast<double>(std::filesystem::file_size(path)) * where);
  io.seekg(at);
  char byte = static_cast<char>(io.get() ^ 0x10);
  io.seekp(at);
  io.put(byte);
}

// Rows in many small files of the last level, and nothing of them in a cache.
class SkippedRows : public testing::Test {
 protected:
  SkippedRows() {
    Open();
    auto batch = engine_->NewBatch();
    for (int i = 0; i < kRows; ++i) batch->Put(RowKey(i), Noise(i));
    Write(*batch);
    EXPECT_TRUE(engine_->CompactAll().ok());
    Open();
    files_ = Files();
    EXPECT_GT(files_.size(), 40u);
  }

  void Open() {
    engine_.reset();
    RocksEngineOptions options;
    options.file_bytes = 16 << 10;
    auto opened = RocksEngine::Open(directory_.path() + "/data", options);
    ASSERT_TRUE(opened.ok()) << opened.status();
    engine_ = *std::move(opened);
  }
  void Write(WriteBatch& batch) {
    ASSERT_TRUE(engine_->Write(batch).ok());
    ASSERT_TRUE(engine_->Flush().ok());
  }
  // Of the last level, in the order of their keys.
  std::vector<rocksdb::SstFileMetaData> Files() {
    rocksdb::ColumnFamilyMetaData family;
    engine_->db()->GetColumnFamilyMetaData(&family);
    return family.levels.back().files;
  }
  // RocksDB opens few files when it opens a database: the one in the middle is not among them.
  rocksdb::SstFileMetaData Middle() const { return files_[files_.size() / 2]; }
  static std::string PathOf(const rocksdb::SstFileMetaData& file) {
    return absl::StrCat(file.directory, "/", file.relative_filename);
  }

  static absl::Status Forwards(const View& view, const std::string& from, std::string upper,
                               int* rows) {
    IterateOptions options;
    options.upper = std::move(upper);
    options.fill_cache = false;
    auto it = view.NewIterator(options);
    *rows = 0;
    for (it->Seek(from); it->Valid(); it->Next()) ++*rows;
    return it->status();
  }
  static absl::Status Backwards(const View& view, int* rows) {
    IterateOptions options;
    options.fill_cache = false;
    auto it = view.NewIterator(options);
    *rows = 0;
    for (it->SeekForPrev("row~"); it->Valid(); it->Prev()) ++*rows;
    return it->status();
  }

  // What reads of everything give, in either direction, of the engine and of a snapshot; and of
  // parts that begin in the file before the middle one, or end behind it.
  struct Result {
    absl::Status status;
    int rows;
    int rows_whole;
    bool IsWhole() const { return status.ok() && rows == rows_whole; }
  };
  std::vector<Result> ReadAll() {
    std::vector<Result> results;
    auto snapshot = engine_->Snapshot();
    auto read = [&](int rows_whole, const std::function<absl::Status(const View&, int*)>& reader) {
      for (const View* view : std::initializer_list<const View*>{engine_.get(), snapshot.get()}) {
        int rows = 0;
        absl::Status status = reader(*view, &rows);
        results.push_back({std::move(status), rows, rows_whole});
      }
    };
    std::string before = files_[files_.size() / 2 - 1].largestkey;
    std::string behind = Middle().largestkey + "~";
    int first = NumberOf(before), end = NumberOf(Middle().largestkey) + 1;
    read(kRows, [&](const View& view, int* rows) { return Forwards(view, "", "", rows); });
    read(kRows, [&](const View& view, int* rows) { return Backwards(view, rows); });
    read(kRows - first, [&](const View& v, int* rows) { return Forwards(v, before, "", rows); });
    read(end, [&](const View& view, int* rows) { return Forwards(view, "", behind, rows); });
    return results;
  }
  static int NumberOf(const std::string& key) { return std::stoi(key.substr(3)); }

  void ExpectWhole() {
    for (const Result& r : ReadAll()) EXPECT_TRUE(r.IsWhole()) << r.rows << " rows; " << r.status;
  }
  // The number of reads that reported damage. The others must have given every row.
  int ExpectWholeOrDataLoss(const std::string& what) {
    int errors = 0;
    for (const Result& r : ReadAll()) {
      bool lost = absl::IsDataLoss(r.status);
      EXPECT_TRUE(lost || r.IsWhole())
          << what << ": " << r.rows << " of " << r.rows_whole << " rows; " << r.status;
      errors += lost;
    }
    return errors;
  }

  ScratchDirectory directory_;
  std::unique_ptr<RocksEngine> engine_;
  std::vector<rocksdb::SstFileMetaData> files_;
};

// Its data blocks, filter, index, properties and footer, from the first to the last.
TEST_F(SkippedRows, WhereverAFileIsDamaged) {
  constexpr int kPlaces = 30;
  int errors = 0;
  for (int place = 0; place < kPlaces; ++place) {
    double where = (place + 0.1) / kPlaces;
    FlipBit(PathOf(Middle()), where);
    errors += ExpectWholeOrDataLoss(absl::StrCat("damage at ", where));
    FlipBit(PathOf(Middle()), where);
    Open();
  }
  EXPECT_GT(errors, kPlaces * 8 / 2);
  ExpectWhole();
}

TEST_F(SkippedRows, WhereAFileIsGone) {
  std::filesystem::rename(PathOf(Middle()), directory_.path() + "/gone");
  EXPECT_EQ(ExpectWholeOrDataLoss("a missing file"), 8);
  std::filesystem::rename(directory_.path() + "/gone", PathOf(Middle()));
  ExpectWhole();
}

// Other reads are not disturbed.
TEST_F(SkippedRows, OnlyWhereTheDamagedFileIsNeeded) {
  FlipBit(PathOf(Middle()), 0.001);
  int rows = 0;
  EXPECT_TRUE(Forwards(*engine_, "", Middle().smallestkey, &rows).ok());
  EXPECT_EQ(rows, NumberOf(Middle().smallestkey));
  EXPECT_TRUE(Forwards(*engine_, Middle().largestkey + "~", "", &rows).ok());
  EXPECT_EQ(rows, kRows - NumberOf(Middle().largestkey) - 1);
}

// The damaged block is not the first: but what follows it in another level is hidden.
TEST_F(SkippedRows, WhereARangeTombstoneHidesWhatFollows) {
  auto batch = engine_->NewBatch();
  std::string hidden = Middle().largestkey + "hidden";
  batch->Put(hidden, "value");
  Write(*batch);
  batch = engine_->NewBatch();
  batch->DeleteRange(hidden, hidden + "~");
  Write(*batch);
  ExpectWhole();
  Open();
  FlipBit(PathOf(Middle()), 0.5);
  int rows = 0;
  EXPECT_TRUE(absl::IsDataLoss(Forwards(*engine_, "", "", &rows))) << rows;
}

// A compaction that can't read its input must not put less in its place.
TEST_F(SkippedRows, ACompactionFails) {
  FlipBit(PathOf(Middle()), 0.001);
  EXPECT_FALSE(engine_->CompactAll().ok());
}

// What is read backwards while rows are written is no damage.
TEST_F(SkippedRows, RowsThatComeLaterAreNotMissed) {
  auto it = engine_->NewIterator({});
  it->SeekForPrev("row~");
  auto batch = engine_->NewBatch();
  for (int i = 0; i < kRows; ++i) batch->Put(RowKey(i) + "later", "value");
  Write(*batch);
  int rows = 0;
  for (; it->Valid(); it->Prev()) ++rows;
  EXPECT_TRUE(it->status().ok()) << it->status();
  EXPECT_EQ(rows, kRows);
}

// The versions of one key fill several files; the older ones can't be read.
TEST_F(SkippedRows, VersionsOfOneKey) {
  GroupId group(1);
  auto batch = engine_->NewBatch();
  for (uint64_t i = 1; i <= kVersions; ++i)
    batch->Put(VersionKey(group, "key", Timestamp(i)), Noise(static_cast<int>(i)));
  Write(*batch);
  ASSERT_TRUE(engine_->CompactAll().ok());
  Open();
  std::string prefix = VersionsPrefix(group, "key");
  auto within = [&](const auto& file) {
    return IsVersionOf(prefix, file.smallestkey) && IsVersionOf(prefix, file.largestkey);
  };
  files_ = Files();
  std::erase_if(files_, [&](const auto& file) { return !within(file); });
  ASSERT_GT(files_.size(), 1u);
  FlipBit(PathOf(files_[1]), 0.001);
  IterateOptions options;
  options.lower = prefix;
  options.upper = PrefixEnd(prefix);
  options.one_prefix = true;
  auto snapshot = engine_->Snapshot();
  for (const View* view : std::initializer_list<const View*>{engine_.get(), snapshot.get()}) {
    auto it = view->NewIterator(options);
    int rows = 0;
    for (it->Seek(VersionKey(group, "key", kTimestampMax)); it->Valid(); it->Next()) ++rows;
    EXPECT_TRUE(absl::IsDataLoss(it->status())) << it->status() << " after " << rows;
    EXPECT_GT(rows, 0);
  }
}

}  // namespace
}  // namespace kvd::storage
