#include "client/kvctl/transfer/transfer_progress.h"

#include <unistd.h>

#include <algorithm>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "client/kvctl/text/format.h"

namespace kvd::kvctl {

void TransferProgress::Show(uint64_t records, uint64_t bytes) {
  if (!terminal_ || Clock::now() - last_ < std::chrono::milliseconds(100)) return;
  last_ = Clock::now();
  std::cerr << "\r" << Line(records, bytes) << "\x1b[K" << std::flush;
}

void TransferProgress::Done(uint64_t records, uint64_t bytes) {
  std::cerr << (isatty(2) ? "\r" : "") << Line(records, bytes) << (isatty(2) ? "\x1b[K" : "")
            << "\n";
}

void TransferProgress::Clear() {
  if (isatty(2)) std::cerr << "\r\x1b[K";
}

std::string TransferProgress::Line(uint64_t records, uint64_t bytes) const {
  double seconds = std::chrono::duration<double>(Clock::now() - start_).count();
  std::string bar;
  if (bytes_total_ != 0) {
    constexpr size_t kWidth = 30;
    double part = std::min(1.0, static_cast<double>(bytes) / static_cast<double>(bytes_total_));
    auto done = static_cast<size_t>(kWidth * part);
    bar = "[" + std::string(done, '#') + std::string(kWidth - done, '.') + "] ";
  }
  return absl::StrCat(bar, verb_, " ", records, " records, ", HumanBytes(bytes), ", ",
                      static_cast<uint64_t>(static_cast<double>(records) / std::max(seconds, 1e-3)),
                      " records/s");
}

}  // namespace kvd::kvctl
