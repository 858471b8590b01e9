#include "proto/archive/folder_store.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <set>

#include "absl/cleanup/cleanup.h"
#include "proto/foundation/base/files.h"
#include "proto/foundation/runtime/durable_file.h"

namespace kvd::backup {
namespace {

// Ends with '/'.
std::string FolderOf(const std::string& path) {
  return path.substr(0, path.rfind('/', path.size() - 2) + 1);
}

// A retry does not help against these errors.
absl::Status FolderError(const std::string& path) {
  constexpr int kLasting[] = {ENOENT, ENOTDIR, EACCES, EPERM, EROFS, ENOSPC, EDQUOT};
  bool lasts = std::count(std::begin(kLasting), std::end(kLasting), errno) != 0;
  absl::Status error = FileError(path);
  return lasts ? absl::FailedPreconditionError(error.message()) : error;
}

bool WriteDurably(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    ssize_t written = write(fd, bytes.data(), bytes.size());
    if (written < 0) return false;
    bytes.remove_prefix(static_cast<size_t>(written));
  }
  return fsync(fd) == 0;
}

}  // namespace

std::string FolderStore::PathOf(const std::string& name) const {
  std::string path = root_ + prefix_ + name;
  if (name.empty() && path.size() > 1) path.pop_back();
  return path;
}

absl::Status FolderStore::CheckRoot() const {
  struct stat info = {};
  return stat(root_.c_str(), &info) == 0 ? absl::OkStatus() : FolderError(root_);
}

absl::Status FolderStore::CreateFolders(const std::string& name) const {
  std::string path = PathOf(name);
  for (size_t end = root_.size(); (end = path.find('/', end)) != std::string::npos;) {
    std::string folder = path.substr(0, ++end);
    if (mkdir(folder.c_str(), S_IRWXU) == 0) {
      absl::Status synced = SyncDirectory(FolderOf(folder));
      if (!synced.ok()) return synced;
    } else if (errno != EEXIST) {
      return FolderError(folder);
    }
  }
  return absl::OkStatus();
}

absl::Status FolderStore::Write(const std::string& name, std::string_view bytes,
                                bool replaces) const {
  absl::Status status = CreateFolders(name);
  if (!status.ok()) return status;
  std::string path = PathOf(name);
  // Two stores can write the same object at a time.
  std::string temporary = path + ".XXXXXX";
  int fd = mkostemp(temporary.data(), O_CLOEXEC);
  if (fd < 0) return FolderError(path);
  if (!WriteDurably(fd, bytes)) status = FolderError(path);
  if (close(fd) != 0) status.Update(FolderError(path));
  if (status.ok() && !replaces) {
    if (link(temporary.c_str(), path.c_str()) == 0) {
      unlink(temporary.c_str());
      return SyncDirectory(FolderOf(path));
    }
    // Otherwise the file system may have no hard links.
    if (errno == EEXIST) status = absl::AlreadyExistsError(path + " exists");
  }
  if (status.ok() && rename(temporary.c_str(), path.c_str()) != 0) status = FolderError(path);
  if (status.ok()) return SyncDirectory(FolderOf(path));
  unlink(temporary.c_str());
  return status;
}

absl::StatusOr<std::string> FolderStore::Get(const std::string& name, uint64_t offset,
                                             uint64_t length) {
  std::string path = PathOf(name);
  int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) {
    bool missing = errno == ENOENT;
    absl::Status failed = FolderError(path);
    return missing && CheckRoot().ok() ? absl::NotFoundError(failed.message()) : failed;
  }
  absl::Cleanup closes = [fd] { close(fd); };
  struct stat info = {};
  if (fstat(fd, &info) != 0) return FolderError(path);
  auto size = static_cast<uint64_t>(info.st_size);
  std::string bytes(std::min(length, size - std::min(size, offset)), '\0');
  for (size_t done = 0; done < bytes.size();) {
    ssize_t got =
        pread(fd, bytes.data() + done, bytes.size() - done, static_cast<off_t>(offset + done));
    if (got < 0) return FolderError(path);
    if (got == 0) bytes.resize(done);
    done += static_cast<size_t>(got);
  }
  return bytes;
}

absl::StatusOr<std::vector<std::string>> FolderStore::List(const std::string& folder,
                                                           const std::string& after) {
  std::error_code error;
  std::vector<std::string> names;
  for (const auto& entry : ListDirectory(PathOf(folder), error)) {
    std::error_code removed;
    std::string name = entry.path().filename().string() + (entry.is_directory(removed) ? "/" : "");
    if (name > after) names.push_back(std::move(name));
  }
  if (error == std::errc::no_such_file_or_directory) {
    absl::Status mounted = CheckRoot();
    if (!mounted.ok()) return mounted;
  } else if (error) {
    errno = error.value();
    return FolderError(PathOf(folder));
  }
  std::sort(names.begin(), names.end());
  return names;
}

absl::Status FolderStore::Delete(const std::vector<std::string>& names) {
  std::set<std::string> changed;
  for (const std::string& name : names) {
    std::string path = PathOf(name);
    if (std::remove(path.c_str()) == 0) {
      changed.erase(path);
      changed.insert(FolderOf(path));
    } else if (errno != ENOENT) {
      return FolderError(path);
    }
  }
  absl::Status status;
  for (const std::string& folder : changed) status.Update(SyncDirectory(folder));
  return status;
}

}  // namespace kvd::backup
