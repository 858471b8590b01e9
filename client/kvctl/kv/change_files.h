// Changes as files for other systems: JSON lines in DIRECTORY/changes-NUMBER.jsonl, and CHECKPOINT,
// which tells how far they are. What is behind the checkpoint is cut off at the next start, so that
// every change is in the files once.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace kvd::kvctl {

class ChangeFiles {
 public:
  // Opens or creates the directory, and locks it until this object is destroyed.
  // FAILED_PRECONDITION if it holds another range, or if another process has locked it.
  static absl::StatusOr<ChangeFiles> Open(const std::string& directory, const std::string& range,
                                          uint64_t file_bytes);
  ChangeFiles(ChangeFiles&& other) noexcept;
  ~ChangeFiles();

  // Where to watch on; empty: from the beginning.
  const std::string& resume() const { return resume_; }
  // Appends whole lines, and notes that everything before `resume` is there. Durable when it
  // returns.
  absl::Status Append(std::string_view lines, const std::string& resume);

 private:
  ChangeFiles(std::string directory, std::string range, uint64_t file_bytes)
      : directory_(std::move(directory)), range_(std::move(range)), file_bytes_(file_bytes) {}
  std::string FileName() const;
  absl::Status Lock();
  absl::Status Load();
  absl::Status OpenFile();
  absl::Status NoteCheckpoint() const;

  std::string directory_;
  std::string range_;
  uint64_t file_bytes_;
  std::string resume_;
  uint64_t number_ = 1;
  uint64_t length_ = 0;  // of the file
  int file_ = -1;
  int lock_ = -1;
};

}  // namespace kvd::kvctl
