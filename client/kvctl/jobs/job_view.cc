#include "client/kvctl/jobs/job_view.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <future>

#include "absl/strings/str_cat.h"
#include "client/kvctl/jobs/job_interrupt.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/job_text.h"
#include "proto/foundation/base/status_message.h"
#include "proto/types/error_rules.h"

namespace kvd::kvctl {
namespace {

using Clock = std::chrono::steady_clock;

std::string GoesOn(uint64_t job) {
  return absl::StrCat("job ", job, " continues; follow it with: kvctl job watch ", job,
                      "; cancel it with: kvctl job cancel ", job);
}

// False if the job may continue. A job that is committing its output ends without cancellation.
bool CancelInterrupted(const Context& context, uint64_t job) {
  v1::CancelJobRequest request;
  request.set_job_id(job);
  request.set_reason("interrupted with Ctrl-C");
  absl::Status status = JobsOf(context).Call(&v1::Jobs::Stub::CancelJob, request).status();
  return status.ok() || absl::IsFailedPrecondition(status);
}

// On a terminal a few lines that change; elsewhere a line when something begins, and now and then.
class Progress {
 public:
  ~Progress() { Clear(); }

  void Show(const v1::JobStatus& job) {
    MutexLock lock(&mutex_);
    Clock::time_point now = Clock::now();
    if (isatty(STDERR_FILENO) != 0) {
      if (now - shown_ < std::chrono::milliseconds(100) && job.state() == state_) return;
      Clear();
      for (const std::string& line : ProgressLines(job, Width())) {
        std::cerr << line << "\n";
        ++lines_;
      }
      std::cerr.flush();
    } else {
      if (now - shown_ < std::chrono::seconds(10) && job.state() == state_) return;
      std::cerr << ProgressLine(job) << std::endl;
    }
    shown_ = now;
    state_ = job.state();
  }

  // Thread-safe, as Show is.
  void Note(const std::string& text) {
    MutexLock lock(&mutex_);
    Clear();
    std::cerr << "kvctl: " << text << std::endl;
  }

 private:
  void Clear() {
    if (lines_ != 0) std::cerr << "\x1b[" << lines_ << "A\x1b[J" << std::flush;
    lines_ = 0;
  }
  // A line that is broken would be two.
  static size_t Width() {
    winsize size{};
    bool known = ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 1;
    return known ? size.ws_col - 1u : 79;
  }

  Mutex mutex_;
  int lines_ = 0;
  Clock::time_point shown_{};
  v1::JobStatus::State state_ = v1::JobStatus::STATE_UNSPECIFIED;
};

// Calls `tell` with the first line in the job's log about code that does not answer. Looks after
// 3 s, then ever less often, until `over`.
void LookForSlowCode(const Context& context, uint64_t job, const std::future<void>& over,
                     const std::function<void(const std::string&)>& tell) {
  using std::chrono::milliseconds;
  client::JobsClient client(context.answering(), milliseconds(1000), /*cluster=*/0,
                            context.security());
  v1::FetchLogRequest request;
  request.set_job_id(job);
  Clock::time_point began = Clock::now();
  for (Clock::duration pause = milliseconds(3000);
       over.wait_for(pause) == std::future_status::timeout;) {
    auto log = client.Call(&v1::Jobs::Stub::FetchLog, request).value_or(v1::FetchLogResponse());
    for (const auto& line : log.lines()) {
      if (line.text().starts_with("slow: ")) return tell(line.task() + ": " + Escape(line.text()));
    }
    pause = (Clock::now() - began) / 10;
  }
}

}  // namespace

absl::StatusOr<uint64_t> SubmitJob(client::JobsClient* client, const v1::JobSpec& spec) {
  const bool writes_keys = spec.output().kind() == v1::JobOutput::REPLACE ||
                           spec.output().kind() == v1::JobOutput::MERGE;
  auto response = client->Submit(spec, /*nonce=*/0, {.changes = writes_keys});
  if (!IsRetryable(response.status())) return response;
  return WithSuffix(response.status(), "; to check whether the job was submitted: kvctl job list");
}

v1::JobStatus AwaitJob(const Context& context, client::JobsClient* client, uint64_t job,
                       OnCtrlC on_ctrl_c) {
  std::function<bool()> cancel;
  if (on_ctrl_c == OnCtrlC::kCancel) cancel = [&] { return CancelInterrupted(context, job); };
  JobInterrupt interrupt(GoesOn(job), std::move(cancel));
  Progress progress;
  // A short SQL query prints only its result.
  const Clock::time_point quiet_until = Clock::now() + std::chrono::seconds(1);
  std::future<void> looking;
  std::promise<void> over;  // by its destruction
  auto last = client->Watch(job, client::JobsClient::Time::max(), [&](const v1::JobStatus& status) {
    const v1::JobSpec& spec = status.spec();
    bool quiet = spec.has_query() && Clock::now() < quiet_until;
    if (!client::IsOver(status.state()) && !quiet) progress.Show(status);
    bool own_code = !spec.has_query() && (!spec.map().has_builtin() ||
                                          (spec.has_reduce() && !spec.reduce().has_builtin()));
    if (own_code && !looking.valid()) {
      looking = std::async(std::launch::async, LookForSlowCode, std::cref(context), job,
                           over.get_future(),
                           [&progress](const std::string& text) { progress.Note(text); });
    }
    return !status.has_standing();
  });
  if (interrupt.cancelled() && last.ok() && last->state() == v1::JobStatus::CANCELLED)
    throw Failure{absl::CancelledError(absl::StrCat("job ", job, " was cancelled")),
                  kInterruptedExitCode};
  if (last.ok() && !client::IsOver(last->state()))
    progress.Note(absl::StrCat(
        "job ", job, " keeps its output up to date; stop it with: kvctl job cancel ", job));
  if (last.ok()) return *std::move(last);
  if (absl::IsNotFound(last.status())) throw Failure{last.status()};
  throw Failure{WithSuffix(last.status(), context.json() ? "; " : "\n", GoesOn(job))};
}

int ExitCodeOf(const v1::JobStatus& job) {
  return job.state() == v1::JobStatus::DONE || !client::IsOver(job.state()) ? 0 : 1;
}

}  // namespace kvd::kvctl
