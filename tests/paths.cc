#include "tests/paths.h"

namespace kvd {

std::string SourcePath(std::string_view relative) {
  return std::string(KVD_SOURCE_DIR "/").append(relative);
}

std::string BuildPath(std::string_view relative) {
  return std::string(KVD_BUILD_DIR "/").append(relative);
}

}  // namespace kvd
