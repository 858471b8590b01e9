#include "kvd/sql.h"

#include "absl/strings/str_cat.h"
#include "client/lib/connection/time_max.h"
#include "client/lib/jobs/job_convert.h"
#include "client/lib/kv/security.h"
#include "client/lib/sql/row_parser.h"
#include "client/lib/sql/statement.h"
#include "proto/foundation/base/status_message.h"
#include "proto/types/error_rules.h"

namespace kvd {
namespace client {
namespace {

class QueryResult : public SqlResult {
 public:
  QueryResult(std::shared_ptr<JobsClient> client, const v1::JobStatus& job)
      : client_(std::move(client)),
        job_(FromMessage(job)),
        warnings_(job.warnings().begin(), job.warnings().end()),
        parser_(static_cast<size_t>(job.output_columns_size())) {
    for (int i = 0; i < job.output_columns_size(); ++i) {
      columns_.push_back(
          {job.output_columns(i), i < job.output_types_size() ? job.output_types(i) : "text"});
    }
    if (job.spec().output().prefix().empty())
      reader_.emplace(client_.get(), job.job_id(), std::nullopt);
  }

  const std::vector<SqlColumn>& columns() const override { return columns_; }
  bool Next() override {
    if (!reader_) return false;
    const v1::FetchResultResponse::Row* row = reader_->NextRow();
    status_ = row != nullptr ? parser_.Parse(row->value()) : reader_->status();
    if (row == nullptr || !status_.ok()) reader_.reset();
    return reader_.has_value();
  }
  const Row& row() const override { return parser_.cells(); }
  absl::Status status() const override { return status_; }
  const JobStatus& job() const override { return job_; }
  std::vector<std::string> warnings() const override { return warnings_; }

 private:
  const std::shared_ptr<JobsClient> client_;
  const JobStatus job_;
  const std::vector<std::string> warnings_;
  std::vector<SqlColumn> columns_;
  std::optional<ResultReader> reader_;  // empty after the last row
  SqlRowParser parser_;
  absl::Status status_;
};

class PlanResult : public SqlResult {
 public:
  explicit PlanResult(v1::ExplainQueryResponse plan) : plan_(std::move(plan)) {}

  const std::vector<SqlColumn>& columns() const override { return columns_; }
  bool Next() override {
    if (next_ == plan_.lines_size()) return false;
    row_.assign(1, plan_.lines(next_++));
    return true;
  }
  const Row& row() const override { return row_; }
  absl::Status status() const override { return absl::OkStatus(); }
  const JobStatus& job() const override { return job_; }

 private:
  const v1::ExplainQueryResponse plan_;
  const std::vector<SqlColumn> columns_ = {{kPlanColumn, "text"}};
  const JobStatus job_ = {.state = JobState::kDone};
  int next_ = 0;
  Row row_;
};

class SqlImpl : public Sql {
 public:
  SqlImpl(const ClientOptions& options, const Security& security)
      : client_(std::make_shared<JobsClient>(options.addresses, options.deadline,
                                             options.cluster_id, security)) {}

  absl::StatusOr<std::unique_ptr<SqlResult>> Execute(std::string_view statement,
                                                     const SqlOptions& options) override {
    auto prepared = PrepareStatement(client_.get(), statement, options);
    if (!prepared.ok()) return prepared.status();
    if (prepared->explain()) {
      auto plan = ExplainStatement(client_.get(), prepared->spec());
      if (!plan.ok()) return plan.status();
      return std::make_unique<PlanResult>(*std::move(plan));
    }
    auto job = client_->Submit(prepared->spec(), options.nonce);
    if (!job.ok()) return job.status();
    auto result = Wait(*job, {});
    if (!ShouldChangeStore(result.status())) return result;
    return WithSuffix(result.status(), "; job ", *job, " continues");
  }

  absl::StatusOr<uint64_t> Submit(std::string_view statement, const SqlOptions& options) override {
    auto prepared = PrepareStatement(client_.get(), statement, options);
    if (!prepared.ok()) return prepared.status();
    if (prepared->explain())
      return absl::InvalidArgumentError("EXPLAIN creates no job: use Execute instead of Submit");
    return client_->Submit(prepared->spec(), options.nonce);
  }

  absl::StatusOr<std::unique_ptr<SqlResult>> Wait(uint64_t job,
                                                  std::chrono::milliseconds deadline) override {
    auto end = deadline.count() == 0 ? JobsClient::Time::max()
                                     : std::chrono::steady_clock::now() + AtMostTimeMax(deadline);
    auto last = client_->Watch(job, end, [](const v1::JobStatus& status) {
      return status.spec().has_query() && !status.has_standing();
    });
    if (!last.ok()) return last.status();
    if (!last->spec().has_query())
      return absl::InvalidArgumentError(absl::StrCat("job ", job, " is not an SQL statement"));
    if (last->state() == v1::JobStatus::FAILED)
      return absl::FailedPreconditionError(absl::StrCat("job ", job, " failed: ", last->reason()));
    if (last->state() == v1::JobStatus::CANCELLED)
      return absl::CancelledError(absl::StrCat("job ", job, " was cancelled",
                                               last->reason().empty() ? "" : ": ", last->reason()));
    return std::make_unique<QueryResult>(client_, *last);
  }

  absl::Status Cancel(uint64_t job) override {
    v1::CancelJobRequest request;
    request.set_job_id(job);
    return client_->Call(&v1::Jobs::Stub::CancelJob, request).status();
  }

 private:
  const std::shared_ptr<JobsClient> client_;  // shared with the results
};

}  // namespace
}  // namespace client

absl::StatusOr<std::unique_ptr<Sql>> Sql::Connect(const ClientOptions& options) {
  auto credentials = Credentials::FromEnvironment();
  if (!credentials.ok()) return credentials.status();
  return ConnectAs(*credentials, options);
}

absl::StatusOr<std::unique_ptr<Sql>> Sql::ConnectAs(const Credentials& credentials,
                                                    const ClientOptions& options) {
  auto security = client::PrepareToConnect(credentials, options.addresses);
  if (!security.ok()) return security.status();
  return std::make_unique<client::SqlImpl>(options, *security);
}

}  // namespace kvd
