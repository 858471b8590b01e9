// Merges the sorted files of a job's output into blocks of rows. Pure.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/types/row_block.h"

namespace kvd::node {

// A file is needed in memory only while its next key is the smallest, so the merge does not
// require a row of every file at the same time.
class OutputMerger {
 public:
  struct Page {
    uint32_t file = 0;
    std::string rows;                     // see output_codec.h; may be empty
    std::optional<std::string> next_key;  // empty: the file ends with this page
  };
  struct Progress {
    std::vector<std::string> blocks;
    // Files whose last buffered page is being merged, and that have more pages.
    std::vector<uint32_t> low;
    // The merge cannot continue before it has a row of this file.
    std::optional<uint32_t> starved;
    bool done = false;
  };

  OutputMerger(uint64_t job_id, size_t files) : job_id_(job_id), files_(files) {}

  // Requires: the pages of a file are added in order.
  void Add(Page page);
  // Merges about `bytes_max` bytes. INVALID_ARGUMENT if two files have a row for one key, DATA_LOSS
  // if a page is corrupt. Requires: a page of each file has been added.
  absl::StatusOr<Progress> Merge(size_t bytes_max);
  uint64_t rows() const { return rows_; }

 private:
  struct File {
    std::deque<std::string> pages;  // none is empty
    size_t offset = 0;              // of the next row in the first page
    std::optional<std::string> next_key;
    std::string head;  // the next key; only valid while the file is in the heap
  };

  // Sets the file's head, and returns whether it has one.
  bool FindHead(File* file) const;
  // Whether the head of `a` comes after that of `b`.
  bool IsLater(uint32_t a, uint32_t b) const;
  absl::Status TakeRow(uint32_t index, size_t* bytes, Progress* progress);

  const uint64_t job_id_;
  std::vector<File> files_;
  bool started_ = false;
  std::vector<uint32_t> heap_;
  RowBlockBuilder builder_;
  uint64_t rows_ = 0;
  std::string last_key_;
  uint32_t last_file_ = 0;
};

}  // namespace kvd::node
