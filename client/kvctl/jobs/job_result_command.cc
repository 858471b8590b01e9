// job result: the rows of a job that wrote none under a prefix.
#include <iostream>
#include <optional>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/kvctl/jobs/job_commands.h"
#include "client/kvctl/jobs/job_tables.h"
#include "client/kvctl/jobs/job_view.h"
#include "client/kvctl/jobs/sql_result.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/job_rows.h"
#include "client/kvctl/text/job_text.h"

namespace kvd::kvctl {
namespace {

struct ResultArgs {
  uint64_t job = 0;
  std::string to;
  std::string format;
  std::optional<uint32_t> partition;
  uint64_t limit = 0;
  bool verbatim = false;
};

RowFormat FormatOf(const Context& context, const ResultArgs& args, const v1::JobStatus& job) {
  if (args.format == "csv") return RowFormat::kCsv;
  if (args.format == "json") return RowFormat::kJson;
  if (args.format == "text") return RowFormat::kText;
  // Of files -o json says only how kvctl tells of them.
  if (context.json() && args.to.empty()) return RowFormat::kJson;
  if (job.spec().has_query()) return args.to.empty() ? RowFormat::kText : RowFormat::kJson;
  auto kind = job.spec().output().kind();
  if (kind == v1::JobOutput::CSV) return RowFormat::kCsv;
  return kind == v1::JobOutput::JSON_LINES || !args.to.empty() ? RowFormat::kJson
                                                               : RowFormat::kText;
}

v1::JobStatus FindDone(client::JobsClient* client, uint64_t id) {
  v1::GetJobRequest request;
  request.set_job_id(id);
  v1::JobStatus job = OrFail(client->Call(&v1::Jobs::Stub::GetJob, request)).job();
  if (job.state() != v1::JobStatus::DONE) {
    throw Failure{absl::FailedPreconditionError(
        absl::StrCat("job ", id, " is not done: see kvctl job show ", id))};
  }
  const v1::JobOutput& output = job.spec().output();
  if (output.kind() == v1::JobOutput::REPLACE || output.kind() == v1::JobOutput::MERGE) {
    bool plain = Escape(output.prefix()) == output.prefix();
    throw Failure{absl::FailedPreconditionError(
        absl::StrCat("job ", id, " has written its rows into the database: see kvctl ",
                     plain ? "scan " : "--hex scan ",
                     plain ? output.prefix() : absl::BytesToHexString(output.prefix())))};
  }
  std::cerr << DoubtsText(job);
  return job;
}

void Store(const Context& context, client::ResultReader* reader, RowFormat format,
           const ResultArgs& args, const v1::JobStatus& job) {
  const std::string& to = args.to;
  ResultDirectory directory(to, format, args.verbatim);
  absl::Status status = directory.Begin(job);
  v1::FetchResultResponse page;
  while (status.ok() && reader->Next(&page)) status = directory.Add(page);
  if (status.ok()) status = reader->status();
  if (status.ok()) status = directory.Finish();
  OrFail(status);
  std::cout << (context.json() ? absl::StrCat("{\"rows\": ", directory.rows(), "}\n")
                               : absl::StrCat("OK ", directory.rows(), " rows in ", to, "\n"));
}

}  // namespace

void AddJobResultCommand(CLI::App* job, Context& context) {
  auto args = std::make_shared<ResultArgs>();
  CLI::App* command = job->add_subcommand(
      "result", "Print or store the rows of a job whose output is json, csv or inline");
  command->footer(
      "json: one object per line with key and value (key_base64 or value_base64 if not valid "
      "UTF-8),\n"
      "as kvctl import reads them. csv: key,value, quoted where needed. text: key TAB value, "
      "escaped.\n"
      "The result of an SQL query has its own columns, as kvctl sql prints them.\n"
      "With --to, each partition is a file. manifest.json is written last, and marks a complete "
      "result.");
  command->add_option("job", args->job, "Job id")->required();
  auto* to = command->add_option("--to", args->to, "Directory for the files; created if needed");
  auto* format = command->add_option("--format", args->format,
                                     "Row format (default: that of the job's output)");
  format->check(CLI::IsMember({"json", "csv", "text"}));
  command->add_option("--partition", args->partition, "Only this partition, counted from 0")
      ->excludes(to);
  command->add_option("--limit", args->limit, "Maximum number of rows (0: unlimited)")
      ->excludes(to);
  command->add_flag(
      "--verbatim", args->verbatim,
      "For SQL, in CSV: do not put ' before text that a spreadsheet would evaluate as a formula");
  command->callback([&context, args] {
    client::JobsClient client = JobsOf(context);
    v1::JobStatus status = FindDone(&client, args->job);
    RowFormat format = FormatOf(context, *args, status);
    if (!args->to.empty() && format == RowFormat::kText) {
      throw Failure{absl::InvalidArgumentError("--format text: files are json or csv")};
    }
    const bool is_sql = status.spec().has_query();
    if (args->verbatim && !is_sql)
      throw Failure{absl::InvalidArgumentError("--verbatim applies only to an SQL query")};
    if (is_sql) std::cerr << SkippedText(status);
    client::ResultReader reader(&client, args->job, args->partition);
    if (args->to.empty() && is_sql)
      return PrintSqlRows(status, &reader, format, args->verbatim, args->limit);
    if (args->to.empty()) return PrintResult(status.spec(), &reader, format, args->limit);
    Store(context, &reader, format, *args, status);
  });
}

}  // namespace kvd::kvctl
