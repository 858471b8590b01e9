// The newest versions of recently used keys, and ranges without live keys, which scans skip.
// Bounded in bytes, with CLOCK eviction. The caller reports every write, and inserts only newest
// versions.
//
// Lives on the group's loop. Deterministic.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/types/span.h"
#include "proto/types/timestamp.h"
#include "server/storage/mvcc/empty_ranges.h"
#include "server/storage/mvcc/key_gaps.h"

namespace kvd::storage {

class RowCache {
 public:
  // One allocation, in which the key and the version follow this header: a lookup is bound by
  // cache misses.
  struct Row {
    Timestamp timestamp;
    uint32_t slot;  // in rows()
    uint32_t key_size;
    uint32_t version_size;
    bool referenced = false;  // found since it was inserted, or last passed over for eviction

    std::string_view key() const { return {reinterpret_cast<const char*>(this + 1), key_size}; }
    // An encoded version; empty if the key had none at `timestamp`.
    std::string_view bytes() const { return {key().data() + key_size, version_size}; }
  };
  struct FreeRow {
    void operator()(Row* row) const { ::operator delete(row); }
  };
  using RowPtr = std::unique_ptr<Row, FreeRow>;

  // Holds at most so many bytes, what keeping them costs included; 0: nothing. A row that takes
  // more than `row_bytes_max` of them is not kept.
  RowCache(size_t bytes_max, size_t row_bytes_max)
      : bytes_max_(bytes_max), row_bytes_max_(row_bytes_max) {}

  // The key's row, if it is not newer than `at`; else null. Valid until the next call that is not
  // const. `counts`: as a hit or a miss.
  const Row* Find(std::string_view key, Timestamp at, bool counts = true);

  // Loads the rows of these keys into the processor's cache, with overlapping misses.
  void Prefetch(absl::Span<const std::string_view> keys) const;
  // The number of keys that are worth prefetching together.
  static constexpr size_t kPrefetchKeys = 16;

  // Takes in what a read found to be the key's newest version.
  void Insert(std::string_view key, Timestamp timestamp, std::string_view version);

  // A newer version is written: it takes the place of the key's row, if there is one. Every write
  // of a value comes here or to Remove, or Clear() follows. With `adds`, a small row is also added
  // if that evicts no other.
  void Replace(std::string_view key, Timestamp timestamp, std::string_view version,
               bool adds = false);
  // The key is deleted. Its row is removed, because most deleted keys are not read again.
  void Remove(std::string_view key);

  void Clear();
  // From now on it holds at most so many.
  void Resize(size_t bytes_max);

  // What scans have found, kept in step with writes like the rows. Has a bound of its own, and is
  // there without rows too.
  EmptyRanges& empty_ranges() { return empty_ranges_; }
  const EmptyRanges& empty_ranges() const { return empty_ranges_; }
  // Also kept in step with writes, and present without rows.
  KeyGaps& gaps() { return gaps_; }

  // Of memory for rows, an upper bound.
  size_t bytes() const { return row_bytes_ + kIndexBytes * rows_most_; }
  const std::vector<RowPtr>& rows() const { return rows_; }
  // Calls of Find that found a row, and that did not, while there is a cache at all.
  uint64_t hits() const { return hits_; }
  uint64_t misses() const { return misses_; }

 private:
  // Equal to no row: the comparison only prefetches the candidate.
  struct Probe {
    std::string_view key;
  };
  // By key; the index holds only pointers.
  // NOLINTBEGIN(readability-identifier-naming): what a container asks for, to look up by a view.
  struct Hash {
    using is_transparent = void;
    size_t operator()(std::string_view key) const;
    size_t operator()(const Row* row) const { return (*this)(row->key()); }
    size_t operator()(Probe probe) const { return (*this)(probe.key); }
  };
  struct Equal {
    using is_transparent = void;
    static std::string_view KeyOf(std::string_view key) { return key; }
    static std::string_view KeyOf(const Row* row) { return row->key(); }
    bool operator()(Row* row, Probe) const;
    template <class A, class B>
    bool operator()(const A& a, const B& b) const {
      return KeyOf(a) == KeyOf(b);
    }
  };
  // NOLINTEND(readability-identifier-naming)

  // Of the index, for each row there ever was at once: a slot of 8 bytes and one of control, in a
  // table that doubles from 25/32 full on and never shrinks. Counted so, not as it is, since how
  // soon it doubles depends on the hashes, which differ from process to process. A slot
  // of rows_, which doubles too, takes up to 16 more.
  static constexpr size_t kIndexBytes = 40;

  void ClearRows();
  void Erase(Row* row);
  void Evict();
  // Whether one more row of so many bytes fits now.
  bool Fits(size_t row_bytes) const;

  EmptyRanges empty_ranges_;
  KeyGaps gaps_;
  size_t bytes_max_;
  const size_t row_bytes_max_;
  std::vector<RowPtr> rows_;
  size_t hand_ = 0;  // the next candidate for eviction
  absl::flat_hash_set<Row*, Hash, Equal> index_;
  size_t row_bytes_ = 0;  // of all rows
  size_t rows_most_ = 0;  // since it was empty and the index without memory
  uint64_t hits_ = 0;
  uint64_t misses_ = 0;
};

}  // namespace kvd::storage
