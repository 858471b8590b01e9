#include "client/lib/bulk/spill_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <system_error>

#include "absl/strings/str_cat.h"

namespace kvd::client {
namespace {

// /tmp is often in memory.
std::string DefaultSpillDirectory() {
  const char* given = secure_getenv("TMPDIR");
  if (given != nullptr && *given != '\0') return given;
  return access("/var/tmp", W_OK) == 0 ? "/var/tmp" : "/tmp";
}

}  // namespace

SpillFile::~SpillFile() {
  if (fd_ >= 0) close(fd_);
}

absl::Status SpillFile::Error(int number) const {
  bool full = number == ENOSPC || number == EDQUOT || number == EFBIG;
  return {full ? absl::StatusCode::kResourceExhausted : absl::StatusCode::kFailedPrecondition,
          absl::StrCat("the temporary file in ", directory_, " has failed after ", written_,
                       " bytes: ", std::generic_category().message(number),
                       "; TMPDIR sets the default directory")};
}

absl::Status SpillFile::Open() {
  if (directory_.empty()) directory_ = DefaultSpillDirectory();
  fd_ = open(directory_.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, S_IRUSR | S_IWUSR);
  if (fd_ >= 0) return absl::OkStatus();
  // Some file systems lack O_TMPFILE.
  std::string path = directory_ + "/kvd-bulk-XXXXXX";
  fd_ = mkostemp(path.data(), O_CLOEXEC);
  return fd_ >= 0 && unlink(path.c_str()) == 0 ? absl::OkStatus() : Error(errno);
}

absl::Status SpillFile::Append(std::string_view bytes) {
  buffer_.append(bytes);
  if (buffer_.size() <= buffer_bytes_) return absl::OkStatus();
  if (absl::Status opened = fd_ < 0 ? Open() : absl::OkStatus(); !opened.ok()) return opened;
  for (std::string_view rest = buffer_; !rest.empty();) {
    ssize_t count = write(fd_, rest.data(), rest.size());
    if (count < 0 && errno != EINTR) return Error(errno);
    if (count > 0) rest.remove_prefix(static_cast<size_t>(count));
  }
  written_ += buffer_.size();
  buffer_.clear();
  return absl::OkStatus();
}

absl::Status SpillFile::Read(uint64_t offset, size_t size, std::string* out) const {
  if (offset >= written_) {
    out->assign(buffer_, offset - written_, size);
    return absl::OkStatus();
  }
  out->resize(size);
  for (size_t done = 0; done < size;) {
    ssize_t count = pread(fd_, out->data() + done, size - done, static_cast<off_t>(offset + done));
    if (count == 0 || (count < 0 && errno != EINTR)) return Error(count == 0 ? EIO : errno);
    if (count > 0) done += static_cast<size_t>(count);
  }
  return absl::OkStatus();
}

}  // namespace kvd::client
