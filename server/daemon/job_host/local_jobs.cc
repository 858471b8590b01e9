#include "server/daemon/job_host/local_jobs.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/aggregate/number_key.h"
#include "mapreduce/interface/exception.h"
#include "mapreduce/tables/table_map.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/foundation/runtime/durable_file.h"
#include "proto/types/error.h"
#include "server/cluster/jobs/output_page.h"
#include "server/daemon/job_host/ask.h"
#include "server/daemon/job_host/cursors.h"

namespace kvd::jobs {
namespace {

constexpr size_t kPageBytes = 512 << 10;
constexpr uint64_t kPageRows = 5'000;
constexpr uint64_t kRowsBytesMax = 4 << 20;
constexpr uint32_t kDryRunRecords = 10;
constexpr uint32_t kDryRunRecordsMax = 10'000;
constexpr uint64_t kDryRunInputBytesMax = 64 << 20;

constexpr int kInputPagesMax = 16;  // queued or being read

// Higher than at the last start. The clock makes it so if the directory was removed.
absl::StatusOr<uint64_t> NextIncarnation(const std::string& directory) {
  std::error_code failed;
  std::filesystem::create_directories(directory, failed);
  uint64_t last = 0;
  std::ifstream(directory + "/INCARNATION") >> last;
  auto now = std::chrono::system_clock::now().time_since_epoch();
  auto millis = std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
  uint64_t next = std::max(last + 1, static_cast<uint64_t>(millis));
  absl::Status written = ReplaceFile(directory, "INCARNATION", absl::StrCat(next, "\n"));
  if (!written.ok()) return written;
  return next;
}

// The highest values of all settings: the present ones are known only to the coordinator.
Settings MostOfAll() {
  Settings settings;
  for (const auto& info : kSettings) settings.Set(info.name, info.max);
  return settings;
}

}  // namespace

LocalJobs::LocalJobs(uint64_t incarnation, const RunnerOptions& options, Loop* loop,
                     node::Node* node)
    : incarnation_(incarnation),
      slots_(options.threads),
      attempt_memory_max_(options.attempt_memory_max),
      store_(options.store),
      native_(options.guests.native.names()),
      loop_(loop),
      reader_(loop, node, options.store),
      files_(std::make_unique<ThreadWorker>()),
      inputs_(std::make_unique<ThreadWorker>()),
      cuts_(std::make_unique<ThreadWorker>()),
      checks_(std::make_unique<ThreadWorker>()),
      tries_(std::make_unique<ThreadWorker>()),
      compiles_(std::make_unique<ThreadWorker>()) {}

LocalJobs::~LocalJobs() = default;

absl::StatusOr<std::unique_ptr<LocalJobs>> LocalJobs::Create(const RunnerOptions& options,
                                                             Loop* loop, node::Node* node) {
  auto incarnation = NextIncarnation(options.directory);
  if (!incarnation.ok()) return incarnation.status();
  std::unique_ptr<LocalJobs> jobs(new LocalJobs(*incarnation, options, loop, node));
  RunnerOptions own = options;
  own.directory = options.directory + "/files";
  LocalJobs* self = jobs.get();
  auto runner =
      ThreadRunner::Create(std::move(own), &jobs->reader_, loop,
                           {[self](const AttemptId& attempt, uint64_t bytes) {
                              if (self->agent_ != nullptr) self->agent_->OnProgress(attempt, bytes);
                            },
                            [self](AttemptResult result) {
                              if (self->agent_ != nullptr)
                                self->agent_->OnFinished(std::move(result), self->loop_->Now());
                            }});
  if (!runner.ok()) return runner.status();
  jobs->runner_ = *std::move(runner);
  jobs->cursors_ = std::make_unique<Cursors>(jobs->runner_.get());
  return jobs;
}

void LocalJobs::Stop() {
  stopping_ = true;
  runner_->Stop();
  files_->Stop();
  inputs_->Stop();
  cuts_->Stop();
  checks_->Stop();
  tries_->Stop();
  compiles_->Stop();
}

template <class T>
void LocalJobs::Run(ThreadWorker* worker, std::function<absl::StatusOr<T>()> work, Done<T> done) {
  worker->Run(MakeJob([loop = loop_, work = std::move(work), done = std::move(done)] {
    absl::StatusOr<T> result = absl::UnknownError("");
    // A request must not end the store.
    auto thrown = ExceptionOf([&] { result = work(); });
    if (thrown) result = absl::InternalError(*thrown);
    loop->Post([done, result = std::move(result)]() mutable { done(std::move(result)); });
  }));
}

absl::StatusOr<node::OutputPage> LocalJobs::MakePage(const node::OutputPageRequest& request) {
  node::OutputPageMaker maker(request, kPageBytes, kPageRows);
  auto read = cursors_->From(
      request.attempt, request.from,
      [&maker](std::string_view key, std::string_view value) { return maker.Add(key, value); });
  if (!read.ok()) return read.status();
  if (!maker.status().ok()) return maker.status();
  maker.page().done = read->done;
  return std::move(maker.page());
}

void LocalJobs::ReadOutput(const node::OutputPageRequest& request, Done<node::OutputPage> done) {
  Run<node::OutputPage>(
      files_.get(), [this, request] { return MakePage(request); }, std::move(done));
}

absl::StatusOr<internal::v1::JobRowsResponse> LocalJobs::MakeRows(
    const internal::v1::JobRowsRequest& request) {
  internal::v1::JobRowsResponse out;
  uint64_t most = std::min<uint64_t>(request.bytes_max(), kRowsBytesMax);
  uint64_t bytes = 0;
  auto read = cursors_->From(node::FromMessage(request.attempt()), request.from(),
                             [&](std::string_view key, std::string_view value) {
                               if (bytes >= most) return false;
                               auto* row = out.add_rows();
                               std::string_view shown = mapreduce::ShownKey(key);
                               row->set_key(shown.data(), shown.size());
                               row->set_value(value.data(), value.size());
                               bytes += key.size() + value.size() + 8;
                               return true;
                             });
  if (!read.ok()) return read.status();
  out.set_done(read->done);
  return out;
}

void LocalJobs::ReadRows(const internal::v1::JobRowsRequest& request,
                         Done<internal::v1::JobRowsResponse> done) {
  Run<internal::v1::JobRowsResponse>(
      files_.get(), [this, request] { return MakeRows(request); }, std::move(done));
}

void LocalJobs::ReadPart(const internal::v1::JobPartRequest& request, Done<std::string> done) {
  Run<std::string>(
      files_.get(),
      [this, request] {
        return runner_->ReadPart(node::FromMessage(request.attempt()), request.partition(),
                                 request.offset(),
                                 std::min<uint64_t>(request.bytes_max(), kRowsBytesMax));
      },
      std::move(done));
}

void LocalJobs::ReadInput(const internal::v1::JobInputRequest& request,
                          Done<internal::v1::JobInputResponse> done) {
  if (input_pages_ == kInputPagesMax) {
    return loop_->Post([done = std::move(done)] { done(internal::v1::JobInputResponse()); });
  }
  ++input_pages_;
  Run<internal::v1::JobInputResponse>(
      inputs_.get(), [this, request] { return reader_.local().ReadPage(request, stopping_); },
      [this, done = std::move(done)](auto page) {
        --input_pages_;
        done(std::move(page));
      });
}

void LocalJobs::ReadLog(JobId job, Done<v1::FetchLogResponse> done) {
  auto read = [this, job]() -> absl::StatusOr<v1::FetchLogResponse> {
    v1::FetchLogResponse out;
    for (LogLine& line : runner_->ReadLog(job)) {
      auto* listed = out.add_lines();
      listed->set_millis(line.millis);
      listed->set_store_id(store_.value());
      listed->set_task(std::move(line.task));
      listed->set_text(ToUtf8(line.text));
    }
    return out;
  };
  Run<v1::FetchLogResponse>(files_.get(), std::move(read), std::move(done));
}

void LocalJobs::Tidy() {
  Run<Nothing>(
      files_.get(),
      [this] {
        cursors_->Tidy();
        return Nothing();
      },
      [](const auto&) {});
}

void LocalJobs::Cut(std::function<absl::StatusOr<internal::v1::JobCutResponse>()> cut,
                    Done<internal::v1::JobCutResponse> done) {
  Run<internal::v1::JobCutResponse>(cuts_.get(), std::move(cut), std::move(done));
}

void LocalJobs::Check(const JobSpec& spec, Done<Nothing> done) {
  auto check = [this, spec]() -> absl::StatusOr<Nothing> {
    // The coordinator checks the limits that the operator has set.
    JobSpec without_limits = spec;
    without_limits.limits = {};
    TableFunctionCatalog functions(&spec, &runner_->catalog());
    absl::Status valid = Validate(without_limits, Settings(), &functions);
    // NOT_FOUND would mean that there is no such job.
    if (absl::IsNotFound(valid)) return absl::InvalidArgumentError(valid.message());
    if (!valid.ok()) return valid;
    return Nothing();
  };
  Run<Nothing>(checks_.get(), std::move(check), std::move(done));
}

void LocalJobs::Compile(std::function<absl::Status()> compile, Done<Nothing> done) {
  auto run = [compile = std::move(compile)]() -> absl::StatusOr<Nothing> {
    if (absl::Status status = compile(); !status.ok()) return status;
    return Nothing();
  };
  Run<Nothing>(compiles_.get(), std::move(run), std::move(done));
}

absl::StatusOr<std::vector<Row>> LocalJobs::FirstRows(const JobSpec& spec, uint32_t records) {
  std::vector<Row> rows;
  uint64_t bytes = 0;
  for (const KeyRange& input : SortedInputs(spec)) {
    if (rows.size() >= records || bytes >= kDryRunInputBytesMax) break;
    auto take = [&](std::span<const mapreduce::Record> batch) {
      for (const mapreduce::Record& record : batch) {
        rows.push_back({std::string(record.key), std::string(record.value)});
        bytes += record.key.size() + record.value.size();
      }
      return bytes < kDryRunInputBytesMax ? absl::OkStatus() : absl::CancelledError("enough");
    };
    absl::Status read = reader_.ReadFirst(input, records - rows.size(), stopping_, take);
    if (!read.ok() && !absl::IsCancelled(read)) return read;
  }
  return rows;
}

void LocalJobs::DryRun(const JobSpec& spec, uint32_t records, Done<v1::DryRunResponse> done) {
  uint32_t wanted = records == 0 ? kDryRunRecords : records;
  if (wanted > kDryRunRecordsMax) {
    return loop_->Post([done = std::move(done), wanted] {
      done(LimitError("records", kDryRunRecordsMax, wanted, "records"));
    });
  }
  absl::Status valid = Validate(spec, MostOfAll(), nullptr);
  if (!valid.ok()) return loop_->Post([done = std::move(done), valid] { done(valid); });
  auto run = [this, spec, wanted]() -> absl::StatusOr<v1::DryRunResponse> {
    auto rows = FirstRows(spec, wanted);
    if (!rows.ok()) return rows.status();
    DryRunResult result = runner_->DryRun(spec, Effective(spec.limits, Settings()), *rows);
    v1::DryRunResponse out;
    out.set_records(result.records);
    for (DryRunResult::Emit& emit : result.emits) {
      auto* listed = out.add_emits();
      listed->set_record(std::move(emit.record));
      listed->set_key(std::move(emit.key));
      listed->set_value(std::move(emit.value));
    }
    out.set_emitted(result.emitted);
    for (Row& row : result.output) {
      auto* listed = out.add_output();
      listed->set_key(std::move(row.key));
      listed->set_value(std::move(row.value));
    }
    out.set_output_rows(result.output_rows);
    for (const std::string& line : result.log) out.add_log(ToUtf8(line));
    for (const auto& [name, value] : result.counters)
      (*out.mutable_counters())[ToUtf8(name)] = value;
    if (!result.error.ok()) out.set_error(ToUtf8(FromAbsl(result.error.message())));
    return out;
  };
  Run<v1::DryRunResponse>(tries_.get(), std::move(run), std::move(done));
}

}  // namespace kvd::jobs
