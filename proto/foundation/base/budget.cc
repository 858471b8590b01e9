#include "proto/foundation/base/budget.h"

#include <cstdlib>
#include <filesystem>
#include <system_error>

namespace kvd {
namespace {

// Whether this program is in a build directory that has the tests. tests/CMakeLists.txt writes the
// marker, and no installation or package contains it.
bool IsInTestBuild() {
  std::error_code error;
  std::filesystem::path path = std::filesystem::read_symlink("/proc/self/exe", error);
  while (path.has_relative_path()) {
    path = path.parent_path();
    if (std::filesystem::exists(path / "KVD_TEST_BUILD", error)) return true;
  }
  return false;
}

}  // namespace

bool UsesSmallBudgets() {
  // NOLINTNEXTLINE(readability-identifier-naming): a constant, initialised once.
  static const bool kSmall = std::getenv("KVD_SMALL_BUDGETS") != nullptr && IsInTestBuild();
  return kSmall;
}

}  // namespace kvd
