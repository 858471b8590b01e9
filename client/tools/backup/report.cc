#include "client/tools/backup/report.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvd/v1/controller.grpc.pb.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/foundation/runtime/periodic_thread.h"
#include "proto/foundation/runtime/random_id.h"
#include "proto/types/error_rules.h"

namespace kvd::backup {
namespace {

constexpr std::chrono::seconds kReportInterval(2);

// Valid UTF-8 within the limit of a report's fields.
std::string ReportText(const std::string& bytes) {
  constexpr size_t kBytesMax = 1024;
  return CutUtf8(ToUtf8(bytes), kBytesMax);
}

// Sends the start and the progress from a thread of its own, so that the backup never waits for the
// controller. Nothing is sent without progress: that is how the cluster detects a hang.
class Reporter {
 public:
  Reporter(client::AnyStore* stores, const CreateOptions& options)
      : stores_(stores), checker_(options.checker.get()) {
    constexpr uint64_t kIntervalSecondsMax = uint64_t{31} * 24 * 3600;
    base_.set_directory(ReportedName(options.directory));
    base_.set_attempt(RandomId());
    base_.set_interval_s(std::min(options.every_s != 0 ? options.every_s : options.keep_history_s,
                                  kIntervalSecondsMax));
    thread_.emplace(Clock::duration::zero(), kReportInterval, [this] { SendProgress(); });
  }

  // Thread-safe.
  void NoteRows(uint64_t rows) { rows_ = rows; }

  // Sends the outcome. Once.
  absl::Status Finish(const absl::StatusOr<std::vector<Link>>& made) {
    thread_.reset();
    v1::BackupReport report = base_;
    report.set_rows(rows_);
    if (made.ok()) {
      report.set_state(v1::BackupReport::COMPLETED);
      report.set_timestamp(made->back().timestamp);
      return Send(report, stores_->Deadline());
    }
    report.set_state(v1::BackupReport::FAILED);
    report.set_error(ReportText(std::string(made.status().message())));
    return Send(report, ShortDeadline());
  }

 private:
  using Clock = std::chrono::steady_clock;

  Clock::time_point ShortDeadline() const {
    return std::min(stores_->Deadline(), Clock::now() + kReportInterval);
  }

  absl::Status Send(const v1::BackupReport& report, Clock::time_point end) {
    v1::PinRequest request;
    *request.mutable_backup() = report;
    auto call = [&request](const std::shared_ptr<grpc::Channel>& channel, Clock::time_point until) {
      grpc::ClientContext context;
      context.set_deadline(until);
      v1::PinResponse response;
      return v1::Controller::Stub(channel).Pin(&context, request, &response);
    };
    return stores_->Try(call, end);
  }

  void SendProgress() {
    // Checking the earlier backups of a large chain takes long, and saves no row.
    const std::pair<uint64_t, uint64_t> progress(rows_, checker_->progress());
    if (progress == delivered_) return;
    v1::BackupReport report = base_;
    report.set_state(v1::BackupReport::RUNNING);
    report.set_rows(progress.first);
    if (Send(report, ShortDeadline()).ok()) delivered_ = progress;
  }

  client::AnyStore* const stores_;
  const DataChecker* const checker_;
  v1::BackupReport base_;  // the fields that all reports share; constant once the thread runs
  std::atomic<uint64_t> rows_ = 0;
  std::optional<std::pair<uint64_t, uint64_t>> delivered_;  // only the thread uses it
  std::optional<PeriodicThread> thread_;
};

}  // namespace

std::string ReportedName(const std::string& directory) {
  std::error_code error;
  std::string path = std::filesystem::absolute(directory, error).lexically_normal();
  if (error) path = directory;
  if (path.size() > 1 && path.back() == '/') path.pop_back();
  return ReportText(path);
}

absl::StatusOr<std::vector<Link>> WithReports(client::AnyStore* stores,
                                              const CreateOptions& options,
                                              const MakeBackup& make) {
  Reporter reporter(stores, options);
  CreateOptions reporting = options;
  reporting.progress = [&](uint64_t rows, uint64_t bytes) {
    reporter.NoteRows(rows);
    options.progress(rows, bytes);
  };
  auto made = make(reporting);
  absl::Status reported = reporter.Finish(made);
  if (made.ok() && ShouldChangeStore(reported)) {
    options.note(absl::StrCat("the backup is complete, but kvctl health will not count it: ",
                              reported.message()));
  }
  return made;
}

}  // namespace kvd::backup
