#include "server/group/apply/change_log.h"

#include <algorithm>

#include "proto/foundation/base/check.h"
#include "proto/foundation/base/prefetch.h"

namespace kvd::shard {

ChangeLog::Changes::const_iterator ChangeLog::From(Timestamp at) const {
  return std::lower_bound(changes_.begin(), changes_.end(), at,
                          [](const Change& change, Timestamp t) { return change.at < t; });
}

char* ChangeLog::Allocate(size_t bytes, Timestamp at) {
  const size_t usual = std::min<size_t>(32 << 10, bytes_max_ / 16);
  auto block = blocks_.empty() ? blocks_.end() : std::prev(blocks_.end());
  if (blocks_.empty() || block->used + bytes > block->size) {
    // A large change gets its own block, so that little of a block stays unused.
    bool large = bytes > usual / 8;
    bool last_is_open = !blocks_.empty() && block->used < block->size;
    size_t size = large ? bytes : usual;
    block = blocks_.insert(large && last_is_open ? block : blocks_.end(), Block());
    block->data = std::make_unique_for_overwrite<char[]>(size);
    block->size = size;
    block_bytes_ += sizeof(Block) + size;
  }
  block->newest = std::max(block->newest, at);
  return block->data.get() + std::exchange(block->used, block->used + bytes);
}

void ChangeLog::Note(std::string_view key, Timestamp at, std::string_view version) {
  if (listens_) fresh_.emplace_back(at, key);
  if (at <= since_) return;
  size_t bytes = key.size() + version.size();
  if (bytes > bytes_max_) return DropUpTo(at);
  char* data = Allocate(bytes, at);
  key.copy(data, key.size());
  version.copy(data + key.size(), version.size());
  PrefetchBytes(data + bytes, 384);
  // A part of a write over several groups may be of an earlier time than what came before it.
  auto place = changes_.end();
  while (place != changes_.begin() && std::prev(place)->at > at) --place;
  changes_.insert(place, {at, {data, key.size()}, {data + key.size(), version.size()}});
  while (block_bytes_ + changes_.size() * sizeof(Change) > bytes_max_)
    DropUpTo(changes_.front().at);
}

void ChangeLog::Skip(Timestamp at) {
  if (listens_) fresh_.emplace_back(at, "");
  DropUpTo(at);
}

void ChangeLog::Restart(Timestamp at) {
  changes_.clear();
  blocks_.clear();
  block_bytes_ = 0;
  since_ = at;
  if (listens_) fresh_.emplace_back(at, "");
}

void ChangeLog::DropUpTo(Timestamp at) {
  since_ = std::max(since_, at);
  while (!changes_.empty() && changes_.front().at <= since_) changes_.pop_front();
  while (!blocks_.empty() && blocks_.front().newest <= since_) {
    block_bytes_ -= sizeof(Block) + blocks_.front().size;
    blocks_.pop_front();
  }
  KVD_CHECK(changes_.empty() == blocks_.empty());
}

}  // namespace kvd::shard
