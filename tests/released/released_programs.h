// The programs of the released version in tests of real stores:
// docs/internals/testing/testing-releases.md.
#pragma once

#include <string>

#include "tests/scratch_directory.h"

namespace kvd {

// Unpacked as long as it lives.
class ReleasedPrograms {
 public:
  ReleasedPrograms();
  // Stores that are started afterwards are this build's again.
  ~ReleasedPrograms() { UseToday(); }

  // Empty if the programs are there; else a sentence that says where they would have to lie.
  const std::string& missing() const { return missing_; }
  std::string Path(const std::string& program) const { return directory_.path() + "/" + program; }

  // Every MiniCluster starts stores with the released kvd from here on, or with this build's.
  void Use() const;
  static void UseToday();

 private:
  ScratchDirectory directory_;
  std::string missing_;
};

}  // namespace kvd
