// The locations of the source tree and of the build. Only paths.cc is compiled with them, so that
// all checkouts share the other objects of the tests in the compiler cache.
#pragma once

#include <string>
#include <string_view>

namespace kvd {

// Returns the absolute path of a file of the repository, such as "deploy/prometheus/alerts.yml".
std::string SourcePath(std::string_view relative);

// Returns the absolute path of a file of the build directory, such as "bin/kvd".
std::string BuildPath(std::string_view relative);

}  // namespace kvd
