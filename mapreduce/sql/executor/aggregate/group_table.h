// A hash table from keys to accumulator states, which becomes a task's shuffle file. Its user
// decides when it spills. Equal keys of different spills are not merged. Used by one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "mapreduce/dataflow/files/memory.h"
#include "mapreduce/dataflow/map_output.h"
#include "mapreduce/dataflow/sort.h"
#include "mapreduce/sql/values/value.h"

namespace kvd::sql {

class GroupTable final : public mapreduce::MapOutput, private mapreduce::KeyTable {
 public:
  // Appends the encoded results of an entry's states. `suffix`: its key after the group's key.
  using Encode =
      std::function<absl::Status(std::string_view suffix, const Value* states, std::string* out)>;

  struct Key {
    std::string_view bytes;
    uint32_t group_bytes = 0;  // the first bytes, which choose the partition
  };

  GroupTable(mapreduce::MapOutputOptions options, uint64_t memory_bytes, Encode encode);

  // The memory of entries for these keys, at most.
  static size_t BytesFor(std::span<const Key> keys, size_t states);
  // Whether the table must spill before it can take entries of that size.
  bool IsFull(size_t more_bytes, size_t more_entries, size_t other_bytes) const;
  using MapOutput::Spill;
  // Requires: not IsFull. Invalidates states only if the table is empty.
  void Reserve(size_t more_bytes, size_t more_entries);
  // Finds or adds the entries, with `states` NULL values each. Requires: Reserve.
  void Find(std::span<const Key> keys, size_t states, Value** out);

 private:
  struct Entry {
    uint64_t key_bytes : 25;
    uint64_t group_bytes : 25;
    uint64_t states : 14;
  };

  absl::Status Emit(std::string_view key, std::string_view value) override;
  absl::Status WriteMemory(mapreduce::BlockFileWriter* out) override;
  void ReleaseMemory() override;
  mapreduce::Fold MergeFold() override;
  std::string_view KeyAt(uint32_t offset) const override;

  // Offsets count words of 8 bytes.
  Entry* EntryAt(uint32_t offset) const;
  Value* StatesAt(uint32_t offset) const;
  uint64_t* slots() const { return reinterpret_cast<uint64_t*>(slots_.data()); }
  size_t SlotsFor(size_t entries) const;
  Value* FindOne(const Key& key, uint32_t hash, size_t states);

  const uint64_t memory_bytes_;
  const Encode encode_;
  // entry = Entry, key, padding to a multiple of 8 bytes, states
  mapreduce::Region entries_;
  size_t used_ = 0;
  size_t count_ = 0;
  // slot = hash << 32 | offset + 1; 0: free. Open addressing, at most half full.
  mapreduce::Region slots_;
  size_t slot_count_ = 0;
  std::vector<uint32_t> hashes_;
};

}  // namespace kvd::sql
