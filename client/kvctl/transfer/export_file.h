// The file of an export. Only whole records are added, so that it can be imported whenever the
// export ends. All are as of one timestamp, which is noted: in the first record (json), or in
// PATH.kvctl-export (raw) until the export is whole.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "client/kvctl/text/transfer_record.h"

namespace kvd::kvctl {

class ExportFile {
 public:
  ExportFile(std::string path, RecordFormat format, std::string prefix)
      : path_(std::move(path)), format_(format), note_{0, std::move(prefix)} {}
  ~ExportFile();
  ExportFile(const ExportFile&) = delete;
  ExportFile& operator=(const ExportFile&) = delete;

  // Reads what an export that was interrupted has left, and changes nothing. FAILED_PRECONDITION if
  // the file is something else. A file that is missing or empty is begun anew.
  absl::Status Resume();
  // As of which the file's records are; 0: it has none.
  uint64_t timestamp() const { return note_.timestamp; }
  // The last of them.
  const std::string& last_key() const { return last_key_; }

  // For the first record's note.
  void set_tables(const std::map<std::string, ExportedTable>& tables) { note_.tables = tables; }
  // Opens the file: empty, or cut behind its last whole record.
  absl::Status Begin(uint64_t timestamp);
  absl::Status Add(const TransferRecord& record);
  // Writes what is left, to the disk.
  absl::Status Finish();
  // Writes what is left after another error, as far as possible. Whether the export can go on.
  bool Interrupt();

 private:
  std::string NotePath() const { return path_ + ".kvctl-export"; }
  absl::Status NotResumable(const std::string& why) const;
  absl::Status Flush();

  const std::string path_;
  const RecordFormat format_;
  ExportNote note_;
  std::string last_key_;
  int fd_ = -1;
  bool regular_ = false;      // no device or pipe
  bool noted_ = false;        // the timestamp is in NotePath
  uint64_t whole_bytes_ = 0;  // of whole records in the file
  std::string buffer_;        // whole records that are not in the file yet
};

}  // namespace kvd::kvctl
