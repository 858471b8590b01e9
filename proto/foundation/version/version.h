// The version of this program. The build generates the definitions (deploy/cmake/commit.cmake).
#pragma once

#include <string>

namespace kvd {

// major.minor.patch, from project() in CMakeLists.txt.
extern const char kProgramVersion[];
// The abbreviated commit, with "-dirty" if files were modified; empty outside of a git checkout.
extern const char kProgramCommit[];

// "0.3.0 (7f2fab7)", or "0.3.0" without a commit.
inline std::string VersionText(const std::string& version = kProgramVersion,
                               const std::string& commit = kProgramCommit) {
  return commit.empty() ? version : version + " (" + commit + ")";
}

}  // namespace kvd
