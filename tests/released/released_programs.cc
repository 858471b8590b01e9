#include "tests/released/released_programs.h"

#include <cstdlib>

#include "tests/cluster/harness/process.h"
#include "tests/paths.h"

namespace kvd {

constexpr const char* kProgram = "KVD_PROGRAM";  // read by KvdPath

ReleasedPrograms::ReleasedPrograms() {
  Finished unpacked = RunProgram({"/usr/bin/env", "bash", SourcePath("tests/released/programs.sh"),
                                  "d46fcbf", directory_.path()},
                                 60);
  if (unpacked.exit_code != 0) missing_ = unpacked.output;
}

void ReleasedPrograms::Use() const { setenv(kProgram, Path("kvd").c_str(), 1); }
void ReleasedPrograms::UseToday() { unsetenv(kProgram); }

}  // namespace kvd
