// How far an import or an export is: a line that changes on a terminal, else only a last one.
#pragma once

#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <string>

namespace kvd::kvctl {

class TransferProgress {
 public:
  // Without `bytes_total` there is no bar.
  TransferProgress(std::string verb, uint64_t bytes_total)
      : verb_(std::move(verb)), bytes_total_(bytes_total), start_(Clock::now()) {}

  void Show(uint64_t records, uint64_t bytes);
  void Done(uint64_t records, uint64_t bytes);
  // Leaves no line behind.
  void Clear();

 private:
  using Clock = std::chrono::steady_clock;

  std::string Line(uint64_t records, uint64_t bytes) const;

  const std::string verb_;
  const uint64_t bytes_total_;
  const Clock::time_point start_;
  const bool terminal_ = isatty(STDERR_FILENO) != 0;
  Clock::time_point last_{};
};

}  // namespace kvd::kvctl
