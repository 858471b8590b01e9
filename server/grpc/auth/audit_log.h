// The audit log: a line of JSON for each request, with keys and without values. A thread writes the
// lines ten times a second, and rotates the file. Requests never wait for it: lines that the disk
// does not take are counted as lost. Thread-safe.
#pragma once

#include <spdlog/common.h>

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "absl/status/statusor.h"
#include "server/auth/need.h"

namespace kvd::service {

class AuditLog {
 public:
  // Beside the file, so many older ones are kept.
  static constexpr size_t kOldFiles = 9;

  static absl::StatusOr<std::unique_ptr<AuditLog>> Open(const std::string& path, size_t file_bytes);
  // Writes all lines.
  ~AuditLog();

  // The fields that name a caller, for Add.
  static std::string CallerFields(std::string_view user, std::string_view address);
  // `detail` may be empty.
  void Add(const std::string& caller, const acl::Need& need, std::string_view detail,
           const absl::Status& verdict);

  uint64_t lost() const { return lost_; }
  // Why lines were lost within the last minute; empty if none were.
  std::string problem() const;

 private:
  AuditLog(std::string path, size_t file_bytes) : path_(std::move(path)), file_bytes_(file_bytes) {}
  void Run();
  // Empty, or why it failed.
  std::string Write(const std::string& lines);
  void Lose(size_t lines, std::string why);  // under mutex_

  const std::string path_;
  const size_t file_bytes_;
  spdlog::sink_ptr file_;  // the thread's; null after an error
  std::atomic<uint64_t> lost_{0};
  mutable std::mutex mutex_;  // guards all below but the thread
  std::condition_variable wake_;
  std::string waiting_;
  int64_t stamp_ms_ = 0;
  std::string stamp_;  // how lines of that millisecond begin
  std::string problem_;
  std::chrono::steady_clock::time_point problem_ends_;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace kvd::service
