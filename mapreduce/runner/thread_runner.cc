#include "mapreduce/runner/thread_runner.h"

#include <sys/stat.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <filesystem>
#include <map>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/merge.h"
#include "mapreduce/interface/exception.h"
#include "mapreduce/runner/attempt.h"
#include "mapreduce/runner/catalog.h"
#include "mapreduce/runner/part.h"
#include "mapreduce/runner/resources/crash_marks.h"
#include "mapreduce/runner/resources/worker_memory.h"
#include "proto/foundation/base/files.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"

namespace kvd::jobs {
namespace {

// Helper threads mostly wait for other stores, so their number does not depend on the cores.
constexpr size_t kHelperThreads = 16;
constexpr uint32_t kThreadsMax = 64;
constexpr std::string_view kDryRunPrefix = "dry-run-";

uint64_t WallMillis() {
  auto now = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
}

// Makes an empty directory for worker processes, and removes those of dry runs that the end of the
// store interrupted.
absl::StatusOr<std::string> PrepareDirectory(const std::string& directory) {
  namespace fs = std::filesystem;
  std::error_code error;
  for (const fs::directory_entry& entry : ListDirectory(directory, error)) {
    std::string name = entry.path().filename().string();
    std::error_code ignored;
    if (name.rfind(kDryRunPrefix, 0) == 0) fs::remove_all(entry.path(), ignored);
  }
  std::string guests = directory + "/guests";
  if (error || (mkdir(guests.c_str(), 0500) != 0 && errno != EEXIST)) {
    return absl::ErrnoToStatus(error ? error.value() : errno, absl::StrCat("create ", guests));
  }
  return guests;
}

}  // namespace

absl::Status Validate(const RunnerOptions& options) {
  if (options.threads < 1) return LimitError("threads", 1, options.threads, "");
  if (options.threads > kThreadsMax) {
    return LimitError("threads", kThreadsMax, options.threads, "");
  }
  if (options.attempt_memory_max < kTaskMemoryMin) {
    return LimitError("attempt_memory_max", kTaskMemoryMin, options.attempt_memory_max, "bytes");
  }
  if (options.floor_percent > 100) {
    return LimitError("floor_percent", 100, options.floor_percent, "percent");
  }
  return absl::OkStatus();
}

class ThreadRunner::Impl : public std::enable_shared_from_this<Impl> {
 public:
  Impl(RunnerOptions options, std::unique_ptr<JobFiles> files, ClusterData* data, Loop* loop,
       Events events)
      : options_(std::move(options)),
        loop_(loop),
        events_(std::move(events)),
        files_(std::move(files)),
        logs_(options_.directory + "/logs", options_.logs, WallMillis),
        marks_(options_.directory + "/running", options_.threads + options_.spare_threads),
        catalog_(options_.guests),
        helpers_(kHelperThreads),
        pace_(options_.threads),
        worker_memory_(options_.guests.memory_bytes) {
    shop_.store = options_.store;
    shop_.data = data;
    shop_.guests = &options_.guests;
    shop_.answer = options_.answer;
    shop_.files = files_.get();
    shop_.disk_room = &disk_room_;
    shop_.memory_max = options_.attempt_memory_max;
    shop_.logs = &logs_;
    shop_.helpers = &helpers_;
    shop_.cpu = {&head_start_, &pace_, options_.floor_percent / 100.0};
    shop_.progress = [this](const AttemptId& id, uint64_t bytes) { TellProgress(id, bytes); };
    for (const AttemptResult& crashed : marks_.Crashed()) {
      logs_.Add(crashed.id,
                absl::StrCat("the store's process crashed during this attempt: ", crashed.reason));
    }
    for (uint32_t i = 0; i < options_.threads + options_.spare_threads; ++i)
      threads_.emplace_back([this, i] { Work(i); });
  }

  void Start(const Assignment& assignment) {
    auto running = std::make_shared<Running>();
    running->assignment = assignment;
    MutexLock lock(&mutex_);
    if (stopping_ || !running_.emplace(assignment.id, running).second) return;
    waiting_.push_back(std::move(running));
    changed_.NotifyOne();
  }

  void Cancel(const AttemptId& attempt) {
    MutexLock lock(&mutex_);
    auto it = running_.find(attempt);
    if (it == running_.end()) return;
    it->second->cancellation->Set();
    running_.erase(it);
    // The attempt may be done without its end being told yet.
    if (files_->Forget(attempt)) Remove({attempt});
  }

  void Drop(JobId job, const std::vector<AttemptId>& keep) {
    std::vector<AttemptId> gone = files_->Forget(job, keep);
    if (!gone.empty()) Remove(std::move(gone));
  }

  void Settle(const AttemptId& crashed) {
    marks_.Settle(crashed);
    helpers_.Post([this] { marks_.WriteSettled(); });
  }

  void Stop() {
    dry_runs_over_.Set();
    {
      MutexLock lock(&mutex_);
      stopping_ = true;
      for (const auto& [id, running] : running_) running->cancellation->Set();
      running_.clear();
      changed_.NotifyAll();
    }
    for (std::thread& thread : threads_) thread.join();
    threads_.clear();
    helpers_.Stop();
  }

  const RunnerOptions& options() const { return options_; }
  const JobFiles& files() const { return *files_; }
  const JobLogs& logs() const { return logs_; }
  CrashMarks& marks() { return marks_; }
  const CodeCatalog& catalog() const { return catalog_; }
  const Cancellation& dry_runs_over() const { return dry_runs_over_; }
  Pace* pace() { return &pace_; }
  WorkerMemory* worker_memory() { return &worker_memory_; }
  void SetDiskRoom(int64_t bytes) { disk_room_.store(bytes, std::memory_order_relaxed); }

 private:
  struct Running {
    Assignment assignment;
    std::shared_ptr<Cancellation> cancellation = std::make_shared<Cancellation>();
  };

  void Remove(std::vector<AttemptId> attempts) {
    helpers_.Post(
        [files = files_.get(), attempts = std::move(attempts)] { files->Remove(attempts); });
  }

  void Work(uint32_t number) {
    while (std::shared_ptr<Running> next = Next()) {
      WorkerShare share =
          ShareOf(*next->assignment.spec, next->assignment.limits, options_.guests.memory_bytes);
      WorkerMemory::Reservation memory(&worker_memory_, share.reserved_bytes, *next->cancellation);
      if (!memory.granted()) continue;
      // This thread keeps its normal scheduling, which the attempt's thread inherits.
      auto thrown = ExceptionOf([&] { std::thread([&] { RunAttempt(number, next); }).join(); });
      if (thrown)
        Finish(next, {.id = next->assignment.id, .reason = "cannot start a thread: " + *thrown});
    }
  }

  void RunAttempt(uint32_t number, const std::shared_ptr<Running>& running) {
    CrashMarks::Thread mark(&marks_, number);
    mark.Begin(running->assignment.id);
    AttemptRunner attempt(&shop_, &running->assignment, running->cancellation);
    AttemptResult result = attempt.Run();
    mark.End();
    Finish(running, std::move(result));
  }

  // Null: the runner stops.
  std::shared_ptr<Running> Next() {
    MutexLock lock(&mutex_);
    while (true) {
      while (waiting_.empty() && !stopping_) changed_.Wait(&mutex_);
      if (stopping_) return nullptr;
      std::shared_ptr<Running> next = std::move(waiting_.front());
      waiting_.pop_front();
      if (!next->cancellation->IsSet()) return next;
    }
  }

  void Finish(const std::shared_ptr<Running>& running, AttemptResult result) {
    bool has_file = result.outcome == Outcome::kDone && running->assignment.sample_bytes == 0;
    {
      MutexLock lock(&mutex_);
      bool wanted = !running->cancellation->IsSet();
      if (has_file && wanted) files_->Add(result.id);
      if (has_file && !wanted) Remove({result.id});
      if (!wanted) return;
    }
    loop_->Post([self = weak_from_this(), running, result = std::move(result)]() mutable {
      auto impl = self.lock();
      if (impl != nullptr && impl->End(*running)) impl->events_.finished(std::move(result));
    });
  }

  // Whether the end of the attempt is to be told.
  bool End(const Running& running) {
    MutexLock lock(&mutex_);
    return !running.cancellation->IsSet() && running_.erase(running.assignment.id) != 0;
  }

  void TellProgress(const AttemptId& id, uint64_t bytes) {
    loop_->Post([self = weak_from_this(), id, bytes] {
      auto impl = self.lock();
      if (impl != nullptr && impl->IsRunning(id)) impl->events_.progress(id, bytes);
    });
  }

  bool IsRunning(const AttemptId& id) {
    MutexLock lock(&mutex_);
    return running_.count(id) != 0;
  }

  const RunnerOptions options_;
  Loop* const loop_;
  const Events events_;
  const std::unique_ptr<JobFiles> files_;
  JobLogs logs_;
  CrashMarks marks_;
  const CodeCatalog catalog_;
  Helpers helpers_;
  HeadStart head_start_;
  Pace pace_;
  WorkerMemory worker_memory_;
  mapreduce::DiskRoom disk_room_{INT64_MAX};
  Cancellation dry_runs_over_;
  Workshop shop_;

  Mutex mutex_;
  ConditionVariable changed_;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  // Attempts until their end is told.
  std::map<AttemptId, std::shared_ptr<Running>> running_ ABSL_GUARDED_BY(mutex_);
  std::deque<std::shared_ptr<Running>> waiting_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::thread> threads_;
};

absl::StatusOr<std::unique_ptr<ThreadRunner>> ThreadRunner::Create(RunnerOptions options,
                                                                   ClusterData* data, Loop* loop,
                                                                   Events events) {
  absl::Status status = Validate(options);
  if (!status.ok()) return status;
  auto files = JobFiles::Open(options.directory);
  if (!files.ok()) return files.status();
  auto guests = PrepareDirectory(options.directory);
  if (!guests.ok()) return guests.status();
  options.guests.directory = *std::move(guests);
  options.guests.nice = mapreduce::NiceForShare(options.floor_percent / 100.0);
  return std::unique_ptr<ThreadRunner>(new ThreadRunner(std::make_shared<Impl>(
      std::move(options), *std::move(files), data, loop, std::move(events))));
}

ThreadRunner::ThreadRunner(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}

ThreadRunner::~ThreadRunner() { Stop(); }

void ThreadRunner::Start(const Assignment& assignment) { impl_->Start(assignment); }

void ThreadRunner::Cancel(const AttemptId& attempt) { impl_->Cancel(attempt); }

void ThreadRunner::Drop(JobId job, const std::vector<AttemptId>& keep) { impl_->Drop(job, keep); }

std::vector<AttemptId> ThreadRunner::Files() const { return impl_->files().List(); }

std::vector<AttemptResult> ThreadRunner::Crashed() const { return impl_->marks().Crashed(); }

void ThreadRunner::Settle(const AttemptId& crashed) { impl_->Settle(crashed); }

void ThreadRunner::Stop() { impl_->Stop(); }

void ThreadRunner::SetPressure(double pressure) { impl_->pace()->SetPressure(pressure); }

void ThreadRunner::SetDiskRoom(int64_t bytes) { impl_->SetDiskRoom(bytes); }

absl::StatusOr<std::string> ThreadRunner::ReadPart(const AttemptId& attempt, uint32_t partition,
                                                   uint64_t offset, uint64_t bytes_max) const {
  auto file = impl_->files().Read(attempt);
  if (!file.ok()) return file.status();
  return ReadPartOf(**file, partition, offset, bytes_max);
}

absl::StatusOr<std::unique_ptr<mapreduce::PairStream>> ThreadRunner::OpenOutput(
    const AttemptId& attempt, uint32_t partition, uint64_t from) const {
  auto file = impl_->files().Read(attempt);
  if (!file.ok()) return file.status();
  if (partition >= (*file)->info().partitions.size()) {
    return absl::NotFoundError(
        absl::StrCat("the file of ", ToString(attempt), " has ", (*file)->info().partitions.size(),
                     " partitions, but partition ", partition, " was requested"));
  }
  uint64_t before = 0;
  auto pairs =
      std::make_unique<mapreduce::SourcePairs>((*file)->PartitionFrom(partition, from, &before));
  for (; before > 0 && pairs->Next(); --before) {
  }
  if (!pairs->status().ok()) return pairs->status();
  return pairs;
}

bool ThreadRunner::Has(const AttemptId& attempt) const { return impl_->files().Has(attempt); }

std::vector<LogLine> ThreadRunner::ReadLog(JobId job) const { return impl_->logs().Read(job); }

DryRunResult ThreadRunner::DryRun(const JobSpec& spec, const JobLimits& limits,
                                  const std::vector<Row>& rows) const {
  constexpr std::chrono::seconds kMemoryTimeout{5};
  WorkerShare share = ShareOf(spec, limits, impl_->options().guests.memory_bytes);
  WorkerMemory::Reservation memory(impl_->worker_memory(), share.reserved_bytes,
                                   impl_->dry_runs_over(), kMemoryTimeout);
  if (!memory.granted())
    return {.error = absl::UnavailableError(
                "running jobs use all memory for worker processes on this store: try again later")};
  std::string directory =
      absl::StrCat(impl_->options().directory, "/", ToAbsl(kDryRunPrefix), "XXXXXX");
  if (mkdtemp(directory.data()) == nullptr)
    return {.error = absl::ErrnoToStatus(errno, absl::StrCat("create ", directory))};
  DryRunResult result = jobs::DryRun(spec, limits, rows, impl_->options().attempt_memory_max,
                                     impl_->options().guests, directory, impl_->dry_runs_over());
  std::error_code ignored;
  std::filesystem::remove_all(directory, ignored);
  return result;
}

const FunctionCatalog& ThreadRunner::catalog() const { return impl_->catalog(); }

}  // namespace kvd::jobs
