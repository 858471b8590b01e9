#include "server/storage/rocks/file_cuts.h"

#include <rocksdb/metadata.h>

#include <utility>

#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::storage {
namespace {

class FileCutter final : public rocksdb::SstPartitioner {
 public:
  explicit FileCutter(std::string gap) : gap_(std::move(gap)) {}

  const char* Name() const override { return "kvd.FileCuts"; }
  rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest& request) override {
    const rocksdb::Slice& previous = *request.prev_user_key;
    const rocksdb::Slice& next = *request.current_user_key;
    bool cut = (IsBlock(next) && !IsBlock(previous)) ||
               (!gap_.empty() && previous.compare(gap_) < 0 && next.compare(gap_) >= 0);
    return cut ? rocksdb::kRequired : rocksdb::kNotRequired;
  }
  bool CanDoTrivialMove(const rocksdb::Slice& smallest, const rocksdb::Slice& largest) override {
    return smallest.compare(gap_) >= 0 || largest.compare(gap_) < 0;
  }

 private:
  static bool IsBlock(const rocksdb::Slice& key) {
    return key.size() >= kSpacePrefixBytes &&
           key[kSpacePrefixBytes - 1] == static_cast<char>(Space::kBlocks);
  }

  const std::string gap_;
};

bool HasKeysBetween(rocksdb::DB* db, const std::string& first, const std::string& last) {
  rocksdb::Slice upper(last);
  rocksdb::ReadOptions options;
  options.total_order_seek = true;
  options.ignore_range_deletions = true;  // hidden keys keep a new file out of their level too
  options.iterate_upper_bound = &upper;
  std::unique_ptr<rocksdb::Iterator> it(db->NewIterator(options));
  it->Seek(first);
  return it->Valid();
}

// Whether level 0 is due to be compacted directly into the last level, as in a small database.
bool AwaitsFullCompaction(rocksdb::DB* db) {
  uint64_t base_level = 0;
  db->GetIntProperty(rocksdb::DB::Properties::kBaseLevel, &base_level);
  rocksdb::ColumnFamilyMetaData tree;
  db->GetColumnFamilyMetaData(&tree);
  return base_level + 1 == tree.levels.size() &&
         std::ssize(tree.levels[0].files) >= db->GetOptions().level0_file_num_compaction_trigger;
}

// Whether the database is tiny, or a bulk change of the key's group will add many more files.
bool RepaysFullCompaction(rocksdb::DB* db, const std::string& key) {
  constexpr uint64_t kTinyBytes = 32 << 20;
  uint64_t staged = 0, total = 0;
  db->GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &total);
  if (total <= kTinyBytes) return true;
  if (!IsVersionKey(key)) return false;
  std::string begin = SpacePrefix(GroupOf(key), Space::kBlocks);
  std::string end = GroupBounds(GroupOf(key)).second;
  rocksdb::Range range(begin, end);
  return db->GetApproximateSizes(&range, 1, &staged).ok() && staged > total / 16;
}

}  // namespace

void FileCuts::MakeGap(rocksdb::DB* db, const std::string& first, const std::string& last) {
  if (HasKeysBetween(db, first, last)) return;
  {
    MutexLock lock(&mutex_);
    gap_ = first;
  }
  if (AwaitsFullCompaction(db) && RepaysFullCompaction(db, first)) {
    rocksdb::CompactRangeOptions options;
    options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kSkip;
    (void)db->CompactRange(options, nullptr, nullptr);
  }
  rocksdb::ColumnFamilyMetaData tree;
  db->GetColumnFamilyMetaData(&tree);
  for (const rocksdb::SstFileMetaData& file : tree.levels.back().files) {
    if (file.smallestkey >= first || file.largestkey < first) continue;
    rocksdb::CompactionOptions options;
    options.compression = rocksdb::kDisableCompressionOption;  // selects that of the level
    (void)db->CompactFiles(options, {file.name}, tree.levels.back().level);
  }
}

std::unique_ptr<rocksdb::SstPartitioner> FileCuts::CreatePartitioner(
    const rocksdb::SstPartitioner::Context& /*context*/) const {
  MutexLock lock(&mutex_);
  return std::make_unique<FileCutter>(gap_);
}

}  // namespace kvd::storage
