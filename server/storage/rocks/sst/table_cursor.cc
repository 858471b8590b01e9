#include "server/storage/rocks/sst/table_cursor.h"

#include <algorithm>

namespace kvd::storage {
namespace {

// The types of rows that the engine writes into data blocks.
constexpr uint8_t kDeleteRow = 0;
constexpr uint8_t kPutRow = 1;
constexpr uint8_t kBlobRow = 0x11;

}  // namespace

bool TableCursor::Open(rocksdb::FileSystem* files, const rocksdb::SstFileMetaData& file,
                       std::string_view lower) {
  sequence_min_ = file.smallest_seqno;
  if (!file_.Open(files, file.directory + "/" + file.relative_filename, file.size, lower, upper_))
    return false;
  std::optional<size_t> last = file_.index().Find(upper_);
  last_block_ = last.value_or(0);
  return last.has_value();
}

std::vector<FileTombstone> TableCursor::Tombstones() const {
  std::vector<FileTombstone> tombstones = file_.tombstones();
  for (FileTombstone& tombstone : tombstones)
    tombstone.sequence = std::max(tombstone.sequence, sequence_min_);
  return tombstones;
}

bool TableCursor::Enter(size_t block) {
  std::optional<BlockIndex::Entry> entry = file_.index().At(block);
  if (!entry) return false;
  block_ = block;
  entries_.Open(file_.ReadBlock(entry->handle).value_or(""));
  return entries_.ok();
}

bool TableCursor::Seek(std::string_view key) {
  std::optional<size_t> block = file_.index().Find(key);
  if (!block) return false;
  if (!valid_ || *block != block_ || row_.key >= key) {
    valid_ = false;
    if (*block == file_.index().size()) return true;
    if (!Enter(*block) || !Next()) return false;
  }
  while (valid_ && row_.key < key) {
    if (!Next()) return false;
  }
  return true;
}

bool TableCursor::Next() {
  valid_ = false;
  while (!valid_) {
    if (!entries_.Next()) {
      if (!entries_.ok()) return false;
      if (block_ >= last_block_ || block_ + 1 == file_.index().size()) return true;
      if (!Enter(block_ + 1)) return false;
      continue;
    }
    std::string_view tagged = entries_.key();
    if (tagged.size() < kRowTagBytes) return false;
    std::string_view key(tagged.data(), tagged.size() - kRowTagBytes);
    uint64_t tag = LittleEndian({key.data() + key.size(), kRowTagBytes});
    auto type = static_cast<uint8_t>(tag);
    if (type != kDeleteRow && type != kPutRow && type != kBlobRow) return false;
    if (block_ >= last_block_ && key >= upper_) return true;
    row_ = {key, entries_.value(), std::max(tag >> 8, sequence_min_), type == kDeleteRow,
            type == kBlobRow};
    valid_ = row_.sequence <= snapshot_;
  }
  return true;
}

}  // namespace kvd::storage
