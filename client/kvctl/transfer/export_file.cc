#include "client/kvctl/transfer/export_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "absl/strings/str_cat.h"

namespace kvd::kvctl {
namespace {

constexpr size_t kBufferBytes = 1 << 20;

// What errno says.
absl::Status WriteError(const std::string& path) {
  return absl::UnavailableError(absl::StrCat(path, " cannot be written: ", std::strerror(errno)));
}

}  // namespace

ExportFile::~ExportFile() {
  if (fd_ >= 0) close(fd_);
}

absl::Status ExportFile::NotResumable(const std::string& why) const {
  return absl::FailedPreconditionError(
      absl::StrCat("--resume: ", path_, " was not changed: ", why));
}

absl::Status ExportFile::Resume() {
  std::error_code error;
  auto status = std::filesystem::status(path_, error);
  if (status.type() == std::filesystem::file_type::not_found) return absl::OkStatus();
  if (!std::filesystem::is_regular_file(status)) return NotResumable("it is not a regular file");
  std::ifstream in(path_, std::ios::binary);
  if (!in) return NotResumable(std::strerror(errno));
  std::string first, last;
  for (std::string line; std::getline(in, line) && !in.eof();) {
    if (whole_bytes_ == 0) first = line;
    whole_bytes_ += line.size() + 1;
    last = std::move(line);
  }
  if (in.bad()) return NotResumable(std::strerror(errno));
  if (std::filesystem::file_size(path_, error) == 0) return absl::OkStatus();
  std::string noted = first;
  if (format_ == RecordFormat::kRaw) {
    std::ifstream note(NotePath(), std::ios::binary);
    if (!std::getline(note, noted)) {
      return NotResumable(absl::StrCat("it is not an interrupted raw export: ", NotePath(),
                                       " with its timestamp is missing"));
    }
  }
  auto note = ParseNote(noted);
  auto record = ParseRecord(format_, last);
  if (!note || !record.ok()) {
    return NotResumable(absl::StrCat("it is not a ",
                                     format_ == RecordFormat::kJson ? "json" : "raw",
                                     " export with a recorded timestamp"));
  }
  if (note->prefix != note_.prefix) {
    return NotResumable(absl::StrCat("it has the keys of --prefix '", note->prefix, "', not of '",
                                     note_.prefix, "'"));
  }
  note_.timestamp = note->timestamp;
  last_key_ = record->key;
  return absl::OkStatus();
}

absl::Status ExportFile::Begin(uint64_t timestamp) {
  bool anew = note_.timestamp == 0;
  fd_ = open(path_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | (anew ? O_TRUNC : 0), 0666);
  if (fd_ < 0) {
    return absl::InvalidArgumentError(
        absl::StrCat(path_, " cannot be written: ", std::strerror(errno)));
  }
  struct stat about {};
  regular_ = fstat(fd_, &about) == 0 && S_ISREG(about.st_mode);
  if (!regular_) return absl::OkStatus();
  if (anew) {
    whole_bytes_ = 0;
    note_.timestamp = timestamp;
    if (format_ == RecordFormat::kRaw) {
      std::ofstream note(NotePath(), std::ios::binary | std::ios::trunc);
      note << NoteText(note_) << "\n" << std::flush;
      // Without it the export can't go on once it is interrupted; nothing else is missing.
      noted_ = note.good();
    }
  } else {
    noted_ = format_ == RecordFormat::kRaw;
    bool cut = ftruncate(fd_, static_cast<off_t>(whole_bytes_)) == 0 &&
               lseek(fd_, 0, SEEK_END) == static_cast<off_t>(whole_bytes_);
    if (!cut) return WriteError(path_);
  }
  return absl::OkStatus();
}

absl::Status ExportFile::Add(const TransferRecord& record) {
  bool first = whole_bytes_ == 0 && buffer_.empty();
  bool with_note = first && format_ == RecordFormat::kJson;
  absl::StrAppend(&buffer_, RecordText(format_, record, with_note ? &note_ : nullptr), "\n");
  return buffer_.size() < kBufferBytes ? absl::OkStatus() : Flush();
}

absl::Status ExportFile::Flush() {
  size_t written = 0;
  while (written < buffer_.size()) {
    ssize_t n = write(fd_, buffer_.data() + written, buffer_.size() - written);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) {
      absl::Status status = WriteError(path_);
      // What has room stays, up to the last whole record.
      size_t end = buffer_.rfind('\n', written == 0 ? 0 : written - 1);
      bool some = written != 0 && end != std::string::npos;
      whole_bytes_ += some ? end + 1 : 0;
      buffer_.clear();
      if (regular_ && ftruncate(fd_, static_cast<off_t>(whole_bytes_)) != 0)
        return absl::DataLossError(
            absl::StrCat(path_, " ends within a record: ", std::string(status.message())));
      return status;
    }
    written += static_cast<size_t>(n);
  }
  whole_bytes_ += written;
  buffer_.clear();
  return absl::OkStatus();
}

absl::Status ExportFile::Finish() {
  absl::Status status = Flush();
  if (!status.ok()) return status;
  // A disk may tell only then that it has no room.
  if (regular_ && fsync(fd_) != 0) return WriteError(path_);
  int fd = fd_;
  fd_ = -1;
  if (close(fd) != 0) return WriteError(path_);
  if (noted_) unlink(NotePath().c_str());
  return absl::OkStatus();
}

bool ExportFile::Interrupt() {
  if (fd_ < 0 || !regular_) return false;
  (void)Flush();
  return whole_bytes_ > 0 && (format_ == RecordFormat::kJson || noted_);
}

}  // namespace kvd::kvctl
