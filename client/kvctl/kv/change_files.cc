#include "client/kvctl/kv/change_files.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "proto/foundation/base/files.h"
#include "proto/foundation/runtime/durable_file.h"

namespace kvd::kvctl {
namespace {

constexpr char kCheckpoint[] = "CHECKPOINT";

}  // namespace

ChangeFiles::ChangeFiles(ChangeFiles&& other) noexcept
    : directory_(std::move(other.directory_)),
      range_(std::move(other.range_)),
      file_bytes_(other.file_bytes_),
      resume_(std::move(other.resume_)),
      number_(other.number_),
      length_(other.length_),
      file_(std::exchange(other.file_, -1)),
      lock_(std::exchange(other.lock_, -1)) {}

ChangeFiles::~ChangeFiles() {
  if (file_ >= 0) close(file_);
  if (lock_ >= 0) close(lock_);
}

std::string ChangeFiles::FileName() const {
  return absl::StrFormat("%s/changes-%08d.jsonl", directory_, number_);
}

absl::StatusOr<ChangeFiles> ChangeFiles::Open(const std::string& directory,
                                              const std::string& range, uint64_t file_bytes) {
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  if (error)
    return absl::UnavailableError(absl::StrCat(directory, " cannot be created: ", error.message()));
  ChangeFiles files(directory, range, file_bytes);
  absl::Status loaded = files.Lock();
  if (loaded.ok()) loaded = files.Load();
  if (loaded.ok()) loaded = files.OpenFile();
  if (!loaded.ok()) return loaded;
  return files;
}

absl::Status ChangeFiles::Lock() {
  std::string name = directory_ + "/LOCK";
  lock_ = open(name.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644);
  if (lock_ < 0) return FileError(name);
  if (flock(lock_, LOCK_EX | LOCK_NB) == 0) return absl::OkStatus();
  if (errno != EWOULDBLOCK) return FileError(name);
  return absl::FailedPreconditionError(
      absl::StrCat(directory_, " is in use by another kvctl changes"));
}

// A line each: the file's number, its length, where to watch on, the range.
absl::Status ChangeFiles::Load() {
  std::ifstream in(directory_ + "/" + kCheckpoint);
  if (!in) {
    // A first run that never reached a store leaves an empty file.
    std::error_code missing;
    if (std::filesystem::file_size(FileName(), missing) == 0 ||
        missing == std::errc::no_such_file_or_directory)
      return absl::OkStatus();
    return absl::FailedPreconditionError(
        absl::StrCat(directory_, " has changes, but no ", kCheckpoint, ": use another directory"));
  }
  const std::string text = ReadAll(in);
  if (in.bad()) return FileError(absl::StrCat(directory_, "/", kCheckpoint));
  std::vector<std::string> lines = absl::StrSplit(text, '\n');
  bool whole = lines.size() == 5 && absl::SimpleAtoi(lines[0], &number_) &&
               absl::SimpleAtoi(lines[1], &length_) && absl::Base64Unescape(lines[2], &resume_);
  if (!whole) return absl::DataLossError(absl::StrCat(directory_, "/", kCheckpoint, " is corrupt"));
  if (lines[3] == range_) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat(directory_, " has the changes of ", lines[3], ", not of ", range_));
}

absl::Status ChangeFiles::OpenFile() {
  std::string name = FileName();
  file_ = open(name.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
  struct stat found {};
  if (file_ < 0 || fstat(file_, &found) != 0) return FileError(name);
  if (static_cast<uint64_t>(found.st_size) < length_)
    return absl::DataLossError(absl::StrCat(name, " is shorter than ", kCheckpoint, " says"));
  // What was written behind the checkpoint comes again.
  if (ftruncate(file_, static_cast<off_t>(length_)) != 0 ||
      lseek(file_, 0, SEEK_END) != static_cast<off_t>(length_))
    return FileError(name);
  return SyncDirectory(directory_);
}

absl::Status ChangeFiles::NoteCheckpoint() const {
  return ReplaceFile(
      directory_, kCheckpoint,
      absl::StrCat(number_, "\n", length_, "\n", absl::Base64Escape(resume_), "\n", range_, "\n"));
}

absl::Status ChangeFiles::Append(std::string_view lines, const std::string& resume) {
  if (lines.empty() && resume == resume_) return absl::OkStatus();
  if (!lines.empty() && length_ >= file_bytes_) {
    close(std::exchange(file_, -1));
    ++number_;
    length_ = 0;
    absl::Status opened = OpenFile();
    if (!opened.ok()) return opened;
  }
  for (std::string_view left = lines; !left.empty();) {
    ssize_t written = write(file_, left.data(), left.size());
    if (written < 0) return FileError(FileName());
    left.remove_prefix(static_cast<size_t>(written));
  }
  if (!lines.empty() && fdatasync(file_) != 0) return FileError(FileName());
  length_ += lines.size();
  resume_ = resume;
  return NoteCheckpoint();
}

}  // namespace kvd::kvctl
