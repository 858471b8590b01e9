// Outputs of jobs that count already though their rows are not all versions yet: from its timestamp
// on, such an output decides what its ranges hold, and its rows are still in the staged space.
//
// A value that costs a pointer; thread-safe. It fits the state of the engine as of when it was
// taken.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "proto/types/key_range.h"
#include "proto/types/timestamp.h"

namespace kvd::storage {

struct StagedOutput {
  KeyRange range;
  Timestamp token;     // of its rows
  Timestamp at;        // of the versions that they become: reads from here on see them
  bool merge = false;  // what is below remains where there is no row; else nothing does

  bool operator==(const StagedOutput&) const = default;
};

class StagedOverlay {
 public:
  StagedOverlay() = default;
  // Requires: in order; they do not overlap.
  explicit StagedOverlay(std::vector<StagedOutput> outputs);

  bool empty() const { return outputs_ == nullptr; }
  // The output that decides on the key for a read at `at`; null: versions alone do. Lives as long
  // as the overlay.
  const StagedOutput* Find(std::string_view key, Timestamp at) const;

  // A part of a range on which one output decides, or none.
  struct Piece {
    KeyRange range;
    const StagedOutput* output = nullptr;
  };
  // All of the range, for a read at `at`, in order. Requires: it is not empty.
  std::vector<Piece> Cut(const KeyRange& range, Timestamp at) const;

 private:
  std::shared_ptr<const std::vector<StagedOutput>> outputs_;  // null: none
};

}  // namespace kvd::storage
