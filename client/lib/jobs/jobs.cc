#include "kvd/jobs.h"

#include "client/lib/connection/jobs_client.h"
#include "client/lib/connection/time_max.h"
#include "client/lib/jobs/job_convert.h"
#include "client/lib/kv/security.h"
#include "proto/types/key_range.h"

namespace kvd {
namespace client {
namespace {

using Stub = v1::Jobs::Stub;

class Rows : public JobRows {
 public:
  Rows(std::shared_ptr<JobsClient> client, uint64_t job, std::optional<uint32_t> partition)
      : client_(std::move(client)), reader_(client_.get(), job, partition) {}

  bool Next() override {
    v1::FetchResultResponse::Row* row = reader_.NextRow();
    if (row == nullptr) return false;
    key_ = std::move(*row->mutable_key());
    value_ = std::move(*row->mutable_value());
    return true;
  }
  const std::string& key() const override { return key_; }
  const std::string& value() const override { return value_; }
  uint32_t partition() const override { return reader_.partition(); }
  absl::Status status() const override { return reader_.status(); }

 private:
  const std::shared_ptr<JobsClient> client_;
  ResultReader reader_;
  std::string key_;
  std::string value_;
};

class JobsImpl : public Jobs {
 public:
  JobsImpl(const ClientOptions& options, const Security& security)
      : client_(std::make_shared<JobsClient>(options.addresses, options.deadline,
                                             options.cluster_id, security)) {}

  absl::StatusOr<uint64_t> Submit(const JobSpec& spec, uint64_t nonce) override {
    auto message = ToMessage(spec);
    if (!message.ok()) return message.status();
    return client_->Submit(*message, nonce);
  }

  absl::StatusOr<JobStatus> Get(uint64_t job) override {
    v1::GetJobRequest request;
    request.set_job_id(job);
    auto answer = client_->Call(&Stub::GetJob, request);
    if (!answer.ok()) return answer.status();
    return FromMessage(answer->job());
  }

  absl::StatusOr<std::vector<JobStatus>> List(const JobListOptions& options) override {
    v1::ListJobsRequest request;
    request.set_open(options.open);
    request.set_limit(options.limit);
    request.set_before(options.before);
    auto answer = client_->Call(&Stub::ListJobs, request);
    if (!answer.ok()) return answer.status();
    std::vector<JobStatus> jobs;
    for (const v1::JobStatus& job : answer->jobs()) jobs.push_back(FromMessage(job));
    return jobs;
  }

  absl::StatusOr<std::vector<JobView>> Views(std::string_view prefix) override {
    v1::ListViewsRequest request;
    request.mutable_range()->set_start(std::string(prefix));
    request.mutable_range()->set_end(PrefixEnd(std::string(prefix)));
    auto response = client_->Call(&Stub::ListViews, request);
    if (!response.ok()) return response.status();
    std::vector<JobView> views;
    for (const auto& view : response->views()) {
      if (view.dropped() != 0) continue;
      views.push_back({view.job_id(), view.prefix(), view.current(),
                       std::chrono::milliseconds(view.age_ms()), view.warning()});
    }
    return views;
  }

  absl::StatusOr<std::vector<std::string>> Warnings(uint64_t job) override {
    v1::GetJobRequest request;
    request.set_job_id(job);
    auto response = client_->Call(&Stub::GetJob, request);
    if (!response.ok()) return response.status();
    const auto& warnings = response->job().warnings();
    return std::vector<std::string>(warnings.begin(), warnings.end());
  }

  absl::Status Cancel(uint64_t job, std::string_view reason) override {
    v1::CancelJobRequest request;
    request.set_job_id(job);
    request.set_reason(std::string(reason));
    return client_->Call(&Stub::CancelJob, request).status();
  }

  absl::StatusOr<JobStatus> Watch(uint64_t job,
                                  const std::function<bool(const JobStatus&)>& seen) override {
    // `seen` may destroy this.
    std::shared_ptr<JobsClient> client = client_;
    auto last = client->Watch(job, JobsClient::Time::max(), [&](const v1::JobStatus& status) {
      return seen(FromMessage(status));
    });
    if (!last.ok()) return last.status();
    return FromMessage(*last);
  }

  absl::StatusOr<JobStatus> Wait(uint64_t job, std::chrono::milliseconds deadline) override {
    auto end = deadline.count() == 0 ? JobsClient::Time::max()
                                     : std::chrono::steady_clock::now() + AtMostTimeMax(deadline);
    auto last = client_->Watch(job, end, [](const v1::JobStatus&) { return true; });
    if (!last.ok()) return last.status();
    return FromMessage(*last);
  }

  std::unique_ptr<JobRows> Result(uint64_t job, std::optional<uint32_t> partition) override {
    return std::make_unique<Rows>(client_, job, partition);
  }

  absl::StatusOr<JobLog> Log(uint64_t job) override {
    v1::FetchLogRequest request;
    request.set_job_id(job);
    return Told(client_->Call(&Stub::FetchLog, request));
  }

  absl::StatusOr<JobDryRun> DryRun(const JobSpec& spec, uint32_t records) override {
    auto message = ToMessage(spec);
    if (!message.ok()) return message.status();
    v1::DryRunRequest request;
    *request.mutable_spec() = *std::move(message);
    request.set_records(records);
    return Told(client_->Call(&Stub::DryRun, request));
  }

  absl::StatusOr<JobFunctions> Functions() override {
    return Told(client_->Call(&Stub::ListFunctions, v1::ListFunctionsRequest()));
  }

  absl::StatusOr<std::vector<JobSetting>> Settings() override {
    return Told(client_->Call(&Stub::ListJobSettings, v1::ListJobSettingsRequest()));
  }

  absl::Status SetSetting(std::string_view name, uint64_t value) override {
    v1::SetJobSettingRequest request;
    request.set_name(std::string(name));
    request.set_value(value);
    return client_->Call(&Stub::SetJobSetting, request).status();
  }

 private:
  template <class Response>
  static auto Told(const absl::StatusOr<Response>& answer)
      -> absl::StatusOr<decltype(FromMessage(*answer))> {
    if (!answer.ok()) return answer.status();
    return FromMessage(*answer);
  }

  const std::shared_ptr<JobsClient> client_;  // and its rows'
};

}  // namespace
}  // namespace client

JobCode JobCode::Builtin(std::string name, Parameters parameters) {
  return {Kind::kBuiltin, std::move(name), std::move(parameters)};
}
JobCode JobCode::Lua(std::string source, Parameters parameters) {
  return {Kind::kLua, std::move(source), std::move(parameters)};
}
JobCode JobCode::Python(std::string source, Parameters parameters) {
  return {Kind::kPython, std::move(source), std::move(parameters)};
}
JobCode JobCode::Pipe(std::string command_line, Parameters parameters) {
  return {Kind::kPipe, std::move(command_line), std::move(parameters)};
}
JobCode JobCode::Native(std::string name, Parameters parameters) {
  return {Kind::kNative, std::move(name), std::move(parameters)};
}

JobInput JobInput::Prefix(std::string prefix) {
  std::string end = PrefixEnd(prefix);
  return {std::move(prefix), std::move(end)};
}
JobInput JobInput::Range(std::string start, std::string end) {
  return {std::move(start), std::move(end)};
}

JobOutput JobOutput::Replace(std::string prefix) { return {Kind::kReplace, std::move(prefix)}; }
JobOutput JobOutput::ReplaceAll(std::string prefix) {
  return {Kind::kReplaceAll, std::move(prefix)};
}
JobOutput JobOutput::Standing(std::string prefix) { return {Kind::kStanding, std::move(prefix)}; }
JobOutput JobOutput::Merge(std::string prefix) { return {Kind::kMerge, std::move(prefix)}; }

bool IsOver(JobState state) { return state >= JobState::kDone; }

absl::StatusOr<std::unique_ptr<Jobs>> Jobs::Connect(const ClientOptions& options) {
  auto credentials = Credentials::FromEnvironment();
  if (!credentials.ok()) return credentials.status();
  return ConnectAs(*credentials, options);
}

absl::StatusOr<std::unique_ptr<Jobs>> Jobs::ConnectAs(const Credentials& credentials,
                                                      const ClientOptions& options) {
  auto security = client::PrepareToConnect(credentials, options.addresses);
  if (!security.ok()) return security.status();
  return std::make_unique<client::JobsImpl>(options, *security);
}

}  // namespace kvd
