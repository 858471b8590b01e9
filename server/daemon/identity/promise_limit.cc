#include "server/daemon/identity/promise_limit.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "server/daemon/config/server_options.h"
#include "server/datadir/number_file.h"

namespace kvd::server {
namespace {

constexpr char kPromiseFile[] = "PROMISE";
// Part of the format: it must not change with the flag's default.
constexpr uint64_t kUnrecordedPromiseMs = 600;

uint64_t ReadPromiseMs(const std::string& directory) {
  std::error_code error;
  if (!std::filesystem::exists(std::filesystem::path(directory) / kPromiseFile, error) && !error)
    return kUnrecordedPromiseMs;
  NumberRows rows = ReadNumbers(directory, kPromiseFile, 1);
  return rows.empty() ? kElectionTimeoutMsMax : std::min(rows[0][0], kElectionTimeoutMsMax);
}

}  // namespace

PromiseLimit::PromiseLimit(std::string directory, uint64_t election_timeout_ms, MonotonicTime now)
    : directory_(std::move(directory)),
      needed_ms_(std::max(election_timeout_ms, kUnrecordedPromiseMs)),
      recorded_ms_(ReadPromiseMs(directory_)),
      earlier_promises_end_(now + milliseconds(recorded_ms_)) {
  if (recorded_ms_ > needed_ms_) {
    spdlog::info("the store does not vote for {} ms: its earlier election timeout may still apply",
                 recorded_ms_);
  }
}

absl::Status PromiseLimit::Raise() {
  if (needed_ms_ <= recorded_ms_) return absl::OkStatus();
  recorded_ms_ = needed_ms_;
  return WriteNumbers(directory_, kPromiseFile, {{needed_ms_}});
}

void PromiseLimit::MaybeLower(MonotonicTime now, FileWriter* writer) {
  if (needed_ms_ >= recorded_ms_ || now < earlier_promises_end_) return;
  recorded_ms_ = needed_ms_;
  // After a failure, the next start only waits longer than necessary.
  writer->Write([directory = directory_,
                 ms = needed_ms_] { return WriteNumbers(directory, kPromiseFile, {{ms}}); },
                nullptr);
}

}  // namespace kvd::server
