// CPU and heap profiles of this process, in the formats of gperftools. The functions load a library
// and write files, so a loop must not call them.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace kvd::server {

class MemoryFile;

// A run of gperftools' profiler. Its library is optional, and is loaded at the first use. At most
// one may run at a time.
class CpuProfile {
 public:
  CpuProfile();
  ~CpuProfile();

  absl::Status Start();
  void Stop();
  // Stops, and returns the profile. Requires: Start has succeeded.
  std::string Finish();

 private:
  std::unique_ptr<MemoryFile> file_;
  void (*stop_)() = nullptr;  // null unless the profiler runs
};

// The allocations that jemalloc has sampled, and that are still in use.
absl::StatusOr<std::string> TakeHeapProfile();
// Converts jemalloc's dump into the text format of gperftools.
std::string ToGperftoolsHeap(std::string_view dump);

}  // namespace kvd::server
