#include "client/tools/etcd_import/input_file.h"

#include <fcntl.h>
#include <openssl/evp.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"

namespace kvd::etcd_import {
namespace {

absl::Status Unreadable(const std::string& path) {
  return absl::InvalidArgumentError(absl::StrCat(path, " cannot be read: ", std::strerror(errno)));
}

}  // namespace

absl::StatusOr<std::unique_ptr<InputFile>> InputFile::Open(const std::string& path) {
  // Without O_NONBLOCK, opening a pipe would wait for its writer.
  int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (fd < 0) return Unreadable(path);
  std::unique_ptr<InputFile> file(new InputFile(path, fd));
  struct stat info = {};
  if (fstat(fd, &info) != 0) return Unreadable(path);
  if (!S_ISREG(info.st_mode)) {
    return absl::InvalidArgumentError(
        path + " is not a regular file; in an etcd data directory, specify member/snap/db");
  }
  if (flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return absl::FailedPreconditionError(
        path + " is in use by a running etcd: specify that etcd's endpoints, or stop it");
  }
  file->size_ = info.st_size;
  return file;
}

InputFile::~InputFile() { close(fd_); }

absl::StatusOr<std::string> InputFile::Read(uint64_t offset, uint64_t bytes) const {
  auto cut_short = [&] {
    return Damaged(absl::StrCat("it ends before the ", bytes, " bytes at offset ", offset));
  };
  if (offset > size_ || bytes > size_ - offset) return cut_short();
  std::string text(bytes, '\0');
  for (size_t done = 0; done < bytes;) {
    ssize_t got = pread(fd_, text.data() + done, bytes - done, static_cast<off_t>(offset + done));
    if (got == 0) return cut_short();
    if (got < 0 && errno != EINTR) return Unreadable(path_);
    done += std::max<ssize_t>(got, 0);
  }
  return text;
}

absl::Status InputFile::VerifyChecksum() const {
  constexpr uint64_t kPieceBytes = 1 << 20;
  if (size_ < kChecksumBytes) return Damaged("it has no checksum");
  uint64_t end = size_ - kChecksumBytes;
  std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> hash(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  KVD_CHECK(hash != nullptr && EVP_DigestInit(hash.get(), EVP_sha256()) == 1);
  for (uint64_t at = 0; at < end; at += kPieceBytes) {
    absl::StatusOr<std::string> piece = Read(at, std::min(kPieceBytes, end - at));
    if (!piece.ok()) return piece.status();
    EVP_DigestUpdate(hash.get(), piece->data(), piece->size());
  }
  std::string computed(kChecksumBytes, '\0');
  EVP_DigestFinal(hash.get(), reinterpret_cast<unsigned char*>(computed.data()), nullptr);
  absl::StatusOr<std::string> stored = Read(end, kChecksumBytes);
  if (!stored.ok()) return stored.status();
  return *stored == computed ? absl::OkStatus() : Damaged("its SHA-256 checksum does not match");
}

absl::Status InputFile::Damaged(const std::string& why) const {
  return absl::DataLossError(absl::StrCat(path_, " is corrupt: ", why));
}

uint64_t BigEndian(std::string_view text, size_t bytes) {
  KVD_CHECK(bytes <= text.size() && bytes <= sizeof(uint64_t));
  uint64_t number = 0;
  for (char c : text.substr(0, bytes)) number = number << 8 | static_cast<unsigned char>(c);
  return number;
}

}  // namespace kvd::etcd_import
