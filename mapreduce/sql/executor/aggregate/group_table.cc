#include "mapreduce/sql/executor/aggregate/group_table.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "mapreduce/dataflow/files/hash.h"
#include "mapreduce/dataflow/files/short_bytes.h"
#include "mapreduce/dataflow/fold.h"
#include "proto/foundation/base/check.h"

namespace kvd::sql {
namespace {

constexpr size_t kWord = 8;

size_t Padded(size_t bytes) { return (bytes + kWord - 1) / kWord * kWord; }

}  // namespace

GroupTable::GroupTable(mapreduce::MapOutputOptions options, uint64_t memory_bytes, Encode encode)
    : MapOutput(std::move(options)), memory_bytes_(memory_bytes), encode_(std::move(encode)) {}

GroupTable::Entry* GroupTable::EntryAt(uint32_t offset) const {
  return reinterpret_cast<Entry*>(entries_.data() + offset * kWord);
}

std::string_view GroupTable::KeyAt(uint32_t offset) const {
  const Entry* entry = EntryAt(offset);
  return {reinterpret_cast<const char*>(entry + 1), static_cast<size_t>(entry->key_bytes)};
}

Value* GroupTable::StatesAt(uint32_t offset) const {
  Entry* entry = EntryAt(offset);
  return reinterpret_cast<Value*>(reinterpret_cast<char*>(entry + 1) + Padded(entry->key_bytes));
}

size_t GroupTable::BytesFor(std::span<const Key> keys, size_t states) {
  size_t bytes = keys.size() * (sizeof(Entry) + states * sizeof(Value));
  for (const Key& key : keys) bytes += Padded(key.bytes.size());
  return bytes;
}

size_t GroupTable::SlotsFor(size_t entries) const {
  return std::max(slot_count_, std::bit_ceil(2 * entries));
}

bool GroupTable::IsFull(size_t more_bytes, size_t more_entries, size_t other_bytes) const {
  size_t slot_bytes = SlotsFor(count_ + more_entries) * sizeof(uint64_t);
  return count_ > 0 && used_ + more_bytes + slot_bytes + other_bytes > memory_bytes_;
}

void GroupTable::Reserve(size_t more_bytes, size_t more_entries) {
  if (used_ + more_bytes > entries_.size()) {
    // The entries are not copied.
    KVD_CHECK(count_ == 0);
    entries_ = mapreduce::Region(std::max<size_t>(memory_bytes_, more_bytes));
  }
  size_t wanted = SlotsFor(count_ + more_entries);
  if (wanted == slot_count_) return;
  mapreduce::Region old = std::exchange(slots_, mapreduce::Region(wanted * sizeof(uint64_t)));
  for (uint64_t slot : std::span(reinterpret_cast<const uint64_t*>(old.data()), slot_count_)) {
    if (slot == 0) continue;
    size_t at = (slot >> 32) & (wanted - 1);
    while (slots()[at] != 0) at = (at + 1) & (wanted - 1);
    slots()[at] = slot;
  }
  slot_count_ = wanted;
}

Value* GroupTable::FindOne(const Key& key, uint32_t hash, size_t states) {
  size_t mask = slot_count_ - 1, at = hash & mask;
  for (; slots()[at] != 0; at = (at + 1) & mask) {
    uint32_t offset = static_cast<uint32_t>(slots()[at]) - 1;
    if (slots()[at] >> 32 != hash) continue;
    std::string_view known = KeyAt(offset);
    if (known.size() == key.bytes.size() &&
        mapreduce::EqualShort(known.data(), key.bytes.data(), known.size()))
      return StatesAt(offset);
  }
  auto offset = static_cast<uint32_t>(used_ / kWord);
  slots()[at] = uint64_t{hash} << 32 | (offset + 1);
  Entry* entry = EntryAt(offset);
  *entry = {key.bytes.size(), key.group_bytes, states};
  mapreduce::CopyShort(reinterpret_cast<char*>(entry + 1), key.bytes.data(), key.bytes.size());
  used_ += BytesFor({&key, 1}, states);
  ++count_;
  return std::uninitialized_fill_n(StatesAt(offset), states, Value()) - states;
}

// A large table misses the cache twice for each key, so slots and entries are fetched ahead.
void GroupTable::Find(std::span<const Key> keys, size_t states, Value** out) {
  constexpr size_t kAhead = 16;
  // Probing ends at a free slot, and WriteMemory needs two slots for each entry.
  KVD_CHECK(2 * (count_ + keys.size()) <= slot_count_);
  size_t mask = slot_count_ - 1;
  // The padding prefetches slot 0.
  hashes_.assign(keys.size() + 2 * kAhead, 0);
  for (size_t i = 0; i < keys.size(); ++i)
    hashes_[i] = static_cast<uint32_t>(mapreduce::Hash64(keys[i].bytes, mapreduce::kPartitionSeed));
  for (size_t i = 0; i < keys.size(); ++i) {
    __builtin_prefetch(&slots()[hashes_[i + 2 * kAhead] & mask]);
    uint32_t hash = hashes_[i + kAhead];
    uint64_t first = slots()[hash & mask], second = slots()[(hash + 1) & mask];
    auto offset = static_cast<uint32_t>(first >> 32 == hash ? first : second);
    mapreduce::PrefetchPair(EntryAt(offset - static_cast<uint32_t>(offset != 0)));
    out[i] = FindOne(keys[i], hashes_[i], states);
  }
  KVD_CHECK(used_ <= entries_.size());
}

absl::Status GroupTable::WriteMemory(mapreduce::BlockFileWriter* out) {
  if (count_ == 0) return absl::OkStatus();
  // An item is as large as two slots, so the items take the place of the slots.
  std::span items(reinterpret_cast<mapreduce::SortItem*>(slots_.data()), count_);
  size_t at = 0;
  for (mapreduce::SortItem& item : items) {
    auto offset = static_cast<uint32_t>(at / kWord);
    const Entry& entry = *EntryAt(offset);
    uint64_t hash =
        mapreduce::Hash64(KeyAt(offset).substr(0, entry.group_bytes), mapreduce::kPartitionSeed);
    item = {0, mapreduce::PartitionOfHash(hash, options_.partitions), offset};
    at += sizeof(Entry) + Padded(entry.key_bytes) + entry.states * sizeof(Value);
  }
  mapreduce::SortItems(items, options_.partitions, *this);
  std::string value;
  absl::Status status;
  for (size_t i = 0; i < items.size() && status.ok(); ++i) {
    if (i + mapreduce::kPrefetchedItems < items.size())
      mapreduce::PrefetchPair(EntryAt(items[i + mapreduce::kPrefetchedItems].offset));
    uint32_t offset = items[i].offset;
    std::string_view key = KeyAt(offset);
    value.clear();
    status = encode_(key.substr(EntryAt(offset)->group_bytes), StatesAt(offset), &value);
    if (status.ok()) status = Admit(key.size(), value.size());
    if (status.ok()) status = out->Add(items[i].partition, key, value);
  }
  ReleaseMemory();
  return status;
}

void GroupTable::ReleaseMemory() {
  entries_ = {};
  slots_ = {};
  used_ = count_ = slot_count_ = 0;
}

mapreduce::Fold GroupTable::MergeFold() { return mapreduce::CopyPairs; }

absl::Status GroupTable::Emit(std::string_view /*key*/, std::string_view /*value*/) {
  return absl::InternalError("a table of groups takes no pairs");
}

}  // namespace kvd::sql
