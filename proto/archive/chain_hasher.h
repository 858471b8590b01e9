// Hashes the keys that a restore of a chain would write into each of some ranges. Blocks; used by
// one thread at a time.
//
// The last change of each key is kept in memory while the full backup is read. If the changes do
// not fit, the keys are hashed in several passes.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "proto/archive/frame_reader.h"
#include "proto/archive/row_hash.h"

namespace kvd::backup {

class ChainHasher {
 public:
  // `chain` is a result of ChainTo, and outlives it. `ranges` are adjacent and ascending, and not
  // none.
  ChainHasher(const std::vector<Link>& chain, uint64_t at, std::vector<KeyRange> ranges);

  // Reads one frame, and returns its uncompressed size. Requires: !done().
  absl::StatusOr<uint64_t> Step();
  bool done() const { return done_; }
  // By range.
  const std::vector<Hash>& hashes() const { return hashes_; }

 private:
  void TakeChange(const Row& row);
  void EndPass();
  void Add(const std::string& key, const RowHash& row);

  const std::vector<Link>& chain_;
  const uint64_t at_;
  const std::vector<KeyRange> ranges_;
  KeyRange pass_;
  size_t link_ = 1;  // in chain_; its size stands for the full backup, which is read last
  std::optional<FrameReader> reader_;
  absl::btree_map<std::string, std::optional<RowHash>> changes_;  // nothing: deleted
  size_t change_bytes_ = 0;
  std::vector<Hash> hashes_;
  bool done_ = false;
};

}  // namespace kvd::backup
