#include "client/tools/file_import/paths.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <map>
#include <memory>
#include <set>

namespace kvd::files {
namespace {

namespace fs = std::filesystem;

std::error_code AddFolder(const fs::path& folder, std::vector<NamedPath>* files) {
  std::error_code error;
  std::set<fs::path> found;
  for (fs::recursive_directory_iterator it(folder, error), end; !error && it != end;) {
    if (it->path().filename().string().starts_with('.')) {
      it.disable_recursion_pending();
    } else if (it->is_regular_file(error)) {
      found.insert(it->path());
    }
    if (!error) it.increment(error);
  }
  for (const fs::path& path : found) files->push_back({path, path.lexically_relative(folder)});
  return error;
}

std::set<std::string> PossibleNames(const fs::path& path) {
  std::set<std::string> names = {path.lexically_normal().relative_path()};
  std::error_code error;
  fs::path ending;
  for (fs::path rest = fs::absolute(path, error).lexically_normal(); rest.has_filename();
       rest = rest.parent_path()) {
    ending = ending.empty() ? rest.filename() : rest.filename() / ending;
    names.insert(ending);
  }
  return names;
}

}  // namespace

absl::StatusOr<std::vector<NamedPath>> ListFiles(const std::vector<std::string>& paths) {
  std::vector<NamedPath> files;
  for (const std::string& path : paths) {
    std::error_code error;
    if (path == "-") {
      files.push_back({path, "stdin"});
    } else if (fs::is_directory(path, error)) {
      error = AddFolder(path, &files);
    } else {
      files.push_back({path, fs::path(path).filename()});
    }
    if (error) return absl::InvalidArgumentError(path + " cannot be read: " + error.message());
  }
  std::map<std::string, int> uses;
  for (const NamedPath& file : files) ++uses[file.name];
  std::set<std::string> names;
  for (NamedPath& file : files) {
    if (uses[file.name] > 1) file.name = fs::path(file.path).lexically_normal().relative_path();
    if (!names.insert(file.name).second)
      return absl::InvalidArgumentError(file.path + " is specified twice");
  }
  for (NamedPath& file : files) {
    if (file.path == "-") continue;
    for (const std::string& name : PossibleNames(file.path)) {
      if (!names.contains(name)) file.other_names.push_back(name);
    }
  }
  return files;
}

absl::StatusOr<Bytes> OpenBytes(const std::string& path) {
  int fd = path == "-" ? dup(STDIN_FILENO) : open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return absl::InvalidArgumentError(path + " cannot be read: " + std::strerror(errno));
  std::shared_ptr<void> closer(nullptr, [fd](void*) { close(fd); });
  return Bytes([fd, closer](std::string* out) {
    char piece[64 << 10];
    ssize_t got = TEMP_FAILURE_RETRY(read(fd, piece, sizeof piece));
    if (got < 0) return absl::UnavailableError(std::strerror(errno));
    out->append(piece, static_cast<size_t>(got));
    return absl::OkStatus();
  });
}

}  // namespace kvd::files
