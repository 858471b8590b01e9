#include "tests/sim/memory/memory_engine.h"

#include <algorithm>
#include <vector>

#include "proto/foundation/base/check.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/foundation/runtime/attempt.h"
#include "server/storage/engine/checked_iterator.h"
#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::storage {

using Map = MemoryEngine::Map;

namespace {

absl::Status Unreadable(std::string_view key) {
  return absl::DataLossError("memory: the pair can't be read: " + Printable(key));
}

absl::Status NotInMemory() { return absl::InternalError("memory: the pair is in no cache"); }

bool CanRead(const MemoryEngine::Damaged& damaged, std::string_view key) {
  auto it = damaged.find(key);
  return it == damaged.end() || it->second == MemoryEngine::Rot::kFlippedBit;
}

}  // namespace

// Each pair by itself is in memory or not: versions of one key lie in several files. What is
// fetched for a version has all versions of its key.
class MemoryEngine::ColdPairs : public PieceSource {
 public:
  explicit ColdPairs(double part) : below_(static_cast<uint64_t>(part * 0x1p32)) {}

  int ReadPiece(uint64_t, size_t, std::string*) const override { return 0; }

  // Whether the pair can be read now; if not, the attempt is told what it lacks.
  static bool Read(const std::shared_ptr<const ColdPairs>& cold, std::string_view key) {
    if (cold == nullptr || Crc32c(key) >= cold->below_) return true;
    Attempt* attempt = Attempt::Current();
    // The simulated store would wait for its disk.
    if (attempt == nullptr) KVD_CHECK_MSG(!IsHeldUpByDisk(), Printable(key));
    uint64_t offset = uint64_t{Crc32c(IsVersionKey(key) ? PrefixOf(key) : key)} << 16;
    if (attempt == nullptr || attempt->Find(cold.get(), offset, 1) != nullptr) return true;
    attempt->Miss(cold, offset, 1);
    return false;
  }

  // What an iterator does at a pair that it can't read. RocksDB's do all of this: the merge of the
  // levels may go on without the level that has the pair.
  enum class Gap { kError, kEndsWithoutError, kSkipsIt };
  static Gap GapAt(std::string_view key) {
    constexpr Gap kGaps[] = {Gap::kError, Gap::kEndsWithoutError, Gap::kSkipsIt, Gap::kSkipsIt};
    return kGaps[Crc32c(key) % std::size(kGaps)];
  }

 private:
  const uint64_t below_;  // of checksums of keys, which are less than 2^32
};

// Ends where a pair can't be read, until it seeks again.
class MemoryCursor {
 public:
  using Cold = std::shared_ptr<const MemoryEngine::ColdPairs>;

  MemoryCursor(const Map* map, const MemoryEngine::Damaged* damaged,
               std::shared_ptr<const FileStarts> starts, Cold cold, IterateOptions options)
      : map_(map),
        damaged_(damaged),
        starts_(std::move(starts)),
        cold_(std::move(cold)),
        options_(std::move(options)),
        it_(map->end()) {}

  bool Valid() const {
    return status_.ok() && it_ != map_->end() && it_->first >= options_.lower &&
           (options_.upper.empty() || it_->first < options_.upper);
  }
  void Seek(std::string_view key) {
    KVD_CHECK(!options_.one_prefix || IsVersionOf(options_.lower, key));
    status_ = absl::OkStatus();
    it_ = map_->lower_bound(std::max<std::string_view>(key, options_.lower));
    Look(/*forwards=*/true);
  }
  void SeekForPrev(std::string_view key) {
    status_ = absl::OkStatus();
    it_ = map_->upper_bound(key);
    if (!options_.upper.empty() && key >= options_.upper) it_ = map_->lower_bound(options_.upper);
    it_ = Before();
    Look(/*forwards=*/false);
  }
  void Next() {
    ++it_;
    LookIntoNextFile(/*forwards=*/true);
  }
  void Prev() {
    it_ = Before();
    LookIntoNextFile(/*forwards=*/false);
  }
  std::string_view key() const { return it_->first; }
  std::string_view value() const { return it_->second; }
  absl::Status status() const { return status_; }

 private:
  Map::const_iterator Before() const { return it_ == map_->begin() ? map_->end() : std::prev(it_); }
  void Look(bool forwards) {
    using Gap = MemoryEngine::ColdPairs::Gap;
    while (Valid() && !MemoryEngine::ColdPairs::Read(cold_, it_->first)) {
      Gap gap = MemoryEngine::ColdPairs::GapAt(it_->first);
      if (gap == Gap::kError) status_ = NotInMemory();
      it_ = gap != Gap::kSkipsIt ? map_->end() : forwards ? std::next(it_) : Before();
    }
    if (Valid() && !CanRead(*damaged_, it_->first)) status_ = Unreadable(it_->first);
  }
  // As RocksDB's iterators, the cursor ends without an error where a step leads into a file that
  // can't be read. The real engine does not step from version to version of one key: it seeks.
  // A cursor keeps the files that it began with, so later damage is within a file, and is reported.
  void LookIntoNextFile(bool forwards) {
    if (!Valid()) return;
    if (options_.one_prefix) return Look(forwards);
    auto found = damaged_->find(it_->first);
    bool skipped = found != damaged_->end() && found->second == MemoryEngine::Rot::kUnreadableFile;
    if (skipped && std::ranges::binary_search(*starts_, it_->first)) it_ = map_->end();
    Look(forwards);
  }

  const Map* map_;
  const MemoryEngine::Damaged* damaged_;
  std::shared_ptr<const FileStarts> starts_;
  Cold cold_;
  IterateOptions options_;
  Map::const_iterator it_;
  absl::Status status_;
};

namespace {

// Each file that can't be read holds one pair; the next file begins behind it.
std::shared_ptr<const FileStarts> StartsOf(const MemoryEngine::Damaged& damaged) {
  static const auto kNone = std::make_shared<const FileStarts>();
  if (damaged.empty()) return kNone;
  auto starts = std::make_shared<FileStarts>();
  for (const auto& [key, rot] : damaged) {
    if (rot != MemoryEngine::Rot::kUnreadableFile) continue;
    starts->push_back(key);
    starts->push_back(KeyAfter(key));
  }
  return starts;
}

std::unique_ptr<Iterator> NewMemoryIterator(const Map* map, const MemoryEngine::Damaged* damaged,
                                            const MemoryCursor::Cold& cold,
                                            const IterateOptions& options) {
  static const MemoryEngine::Damaged kNone;
  const auto starts = StartsOf(options.one_prefix ? kNone : *damaged);
  return std::make_unique<CheckedIterator<MemoryCursor>>(
      MemoryCursor(map, damaged, starts, cold, options), starts, options);
}

}  // namespace

class MemoryView : public View {
 public:
  explicit MemoryView(const MemoryEngine& engine)
      : map_(engine.map_), damaged_(engine.damaged_), cold_(engine.cold_) {}
  std::unique_ptr<Iterator> NewIterator(const IterateOptions& options) const override {
    return NewMemoryIterator(&map_, &damaged_, cold_, options);
  }
  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    if (!MemoryEngine::ColdPairs::Read(cold_, key)) return NotInMemory();
    if (!CanRead(damaged_, key)) return Unreadable(key);
    auto it = map_.find(key);
    if (it == map_.end()) return std::nullopt;
    return it->second;
  }

 private:
  const Map map_;
  const MemoryEngine::Damaged damaged_;
  const MemoryCursor::Cold cold_;
};

namespace {

struct Operation {
  enum Kind { kPut, kDelete, kDeleteRange } kind;
  std::string key;
  std::string value;  // or the end of the range
};

class MemoryBatch : public WriteBatch {
 public:
  void Put(std::string_view key, std::string_view value) override {
    operations.push_back({Operation::kPut, std::string(key), std::string(value)});
  }
  void Delete(std::string_view key) override {
    operations.push_back({Operation::kDelete, std::string(key), ""});
  }
  void DeleteRange(std::string_view begin, std::string_view end) override {
    operations.push_back({Operation::kDeleteRange, std::string(begin), std::string(end)});
  }
  std::vector<Operation> operations;
};

class MemoryStaging : public Staging {
 public:
  MemoryStaging(std::string_view begin, std::string_view end) : begin(begin), end(end) {}
  absl::Status Put(std::string_view key, std::string_view value) override {
    KVD_CHECK(key >= begin && (end.empty() || key < end));
    if (!pairs.empty() && key <= pairs.back().first) {
      return absl::InvalidArgumentError("staged keys must be in ascending order");
    }
    pairs.emplace_back(key, value);
    return absl::OkStatus();
  }
  const std::string begin;
  const std::string end;
  std::vector<std::pair<std::string, std::string>> pairs;
  bool way_made = false;
};

}  // namespace

std::unique_ptr<Iterator> MemoryEngine::NewIterator(const IterateOptions& options) const {
  return NewMemoryIterator(&map_, &damaged_, cold_, options);
}

void MemoryEngine::SetCold(double part) { cold_ = std::make_shared<const ColdPairs>(part); }

absl::StatusOr<std::optional<std::string>> MemoryEngine::Get(std::string_view key) const {
  if (!ColdPairs::Read(cold_, key)) return NotInMemory();
  if (!CanRead(damaged_, key)) return Unreadable(key);
  auto it = map_.find(key);
  if (it == map_.end()) return std::nullopt;
  return it->second;
}

std::unique_ptr<WriteBatch> MemoryEngine::NewBatch() { return std::make_unique<MemoryBatch>(); }

void MemoryEngine::Set(const std::string& key, std::optional<std::string> value) {
  auto it = map_.find(key);
  undo_.try_emplace(key, it == map_.end() ? std::nullopt : std::optional(it->second));
  damaged_.erase(key);
  if (value.has_value()) {
    map_[key] = *std::move(value);
  } else if (it != map_.end()) {
    map_.erase(it);
  }
}

void MemoryEngine::DeleteRange(std::string_view begin, std::string_view end) {
  std::vector<std::string> keys;
  for (auto it = map_.lower_bound(begin); it != map_.end() && it->first < end; ++it) {
    keys.push_back(it->first);
  }
  for (const std::string& key : keys) Set(key, std::nullopt);
}

absl::Status MemoryEngine::Write(WriteBatch& batch) {
  KVD_CHECK_MSG(!stalled_ || !IsHeldUpByDisk(), "a loop writes to a stalled engine");
  if (failed_) return absl::DataLossError("memory: a compaction met a pair that can't be read");
  for (Operation& op : std::exchange(static_cast<MemoryBatch&>(batch).operations, {})) {
    switch (op.kind) {
      case Operation::kPut: Set(op.key, std::move(op.value)); break;
      case Operation::kDelete: Set(op.key, std::nullopt); break;
      case Operation::kDeleteRange: DeleteRange(op.key, op.value); break;
    }
  }
  return absl::OkStatus();
}

std::unique_ptr<View> MemoryEngine::Snapshot() { return std::make_unique<MemoryView>(*this); }

absl::StatusOr<std::optional<std::string>> MemoryEngine::GetPersisted(std::string_view key) const {
  auto it = undo_.find(key);
  if (it != undo_.end()) return it->second;
  return Get(key);
}

absl::Status MemoryEngine::Flush() {
  KVD_CHECK(!IsHeldUpByDisk());
  undo_.clear();
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<Staging>> MemoryEngine::NewStaging(std::string_view begin,
                                                                  std::string_view end) {
  return std::make_unique<MemoryStaging>(begin, end);
}

absl::Status MemoryEngine::MakeWay(Staging* staging) {
  KVD_CHECK(!IsHeldUpByDisk());
  if (failed_) return absl::DataLossError("memory: a compaction met a pair that can't be read");
  auto& staged = static_cast<MemoryStaging&>(*staging);
  // As the real engine: all that is in memory is flushed with it.
  DeleteRange(staged.begin, staged.end);
  undo_.clear();
  staged.way_made = true;
  KVD_FAULT_POINT(kMadeWay);
  return absl::OkStatus();
}

absl::Status MemoryEngine::Ingest(std::unique_ptr<Staging> staging) {
  KVD_CHECK(!IsHeldUpByDisk());
  auto& staged = static_cast<MemoryStaging&>(*staging);
  absl::Status status = staged.way_made ? absl::OkStatus() : MakeWay(&staged);
  if (!status.ok()) return status;
  // It would be lost, or stand among the staged pairs.
  auto written = map_.lower_bound(staged.begin);
  KVD_CHECK(written == map_.end() || written->first >= staged.end);
  for (auto& [key, value] : staged.pairs) map_[key] = std::move(value);
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<Staging>> MemoryEngine::NewAddition() { return NewStaging("", ""); }

// As in RocksDB, the pairs are durable before earlier writes are, unless those overlap them.
absl::Status MemoryEngine::IngestAddition(std::unique_ptr<Staging> addition, IngestionGuard guard) {
  KVD_CHECK(!IsHeldUpByDisk());
  if (failed_) return absl::DataLossError("memory: a compaction met a pair that can't be read");
  auto& pairs = static_cast<MemoryStaging&>(*addition).pairs;
  KVD_CHECK(!pairs.empty());
  return guard([&] {
    auto unflushed = undo_.lower_bound(pairs.front().first);
    if (unflushed != undo_.end() && unflushed->first <= pairs.back().first) undo_.clear();
    for (auto& [key, value] : pairs) {
      damaged_.erase(key);
      map_[key] = std::move(value);
    }
    return absl::OkStatus();
  });
}

uint64_t MemoryEngine::DiskBytes() const {
  uint64_t bytes = 0;
  for (const auto& [key, value] : map_) bytes += key.size() + value.size();
  return bytes;
}

uint64_t MemoryEngine::ApproximateBytes(std::string_view begin, std::string_view end) const {
  if (!ColdPairs::Read(cold_, begin)) return 0;
  uint64_t bytes = 0;
  for (auto it = map_.lower_bound(begin); it != map_.end() && it->first < end; ++it)
    bytes += it->first.size() + it->second.size();
  return bytes;
}

bool MemoryEngine::Damage(std::string_view key, Rot rot) {
  auto it = map_.find(key);
  if (it == map_.end() || undo_.contains(it->first) || damaged_.contains(it->first)) return false;
  if (rot == Rot::kFlippedBit) {
    if (it->second.empty()) return false;
    it->second.back() = static_cast<char>(it->second.back() ^ 1);
  }
  damaged_.emplace(it->first, rot);
  return true;
}

void MemoryEngine::Crash() {
  failed_ = false;
  auto undo = std::move(undo_);
  undo_.clear();
  for (auto& [key, value] : undo) {
    if (value.has_value()) {
      map_[key] = *std::move(value);
    } else {
      map_.erase(key);
    }
  }
}

void MemoryEngine::Collect(GcFilter filter, const std::function<bool()>& takes_part) {
  // Dropped pairs leave the durable state too: they are of no use to anyone.
  std::erase_if(map_, [&](const auto& pair) {
    if (failed_ || held_ || !takes_part()) return false;
    failed_ = !CanRead(damaged_, pair.first);
    if (failed_ || !filter.Drops(pair.first, pair.second)) return false;
    undo_.erase(pair.first);
    damaged_.erase(pair.first);
    return true;
  });
}

}  // namespace kvd::storage
