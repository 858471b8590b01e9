// The files that an import reads.
#pragma once

#include <vector>

#include "absl/status/statusor.h"
#include "client/tools/file_import/bytes.h"

namespace kvd::files {

struct NamedPath {
  std::string path;  // -: standard input
  std::string
      name;  // for keys: its last part, or its path within a folder; if two are equal, `path`
  // The names that it has beside other arguments, if no other file of this import has them: the
  // endings of its path.
  std::vector<std::string> other_names;
};
// A folder stands for the files in and below it, in the order of their paths, without hidden ones.
absl::StatusOr<std::vector<NamedPath>> ListFiles(const std::vector<std::string>& paths);

// An error of a later read is UNAVAILABLE.
absl::StatusOr<Bytes> OpenBytes(const std::string& path);

}  // namespace kvd::files
