// sql: runs one SQL statement.
#include <unistd.h>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/kvctl/common/input_files.h"
#include "client/kvctl/common/time_option.h"
#include "client/kvctl/jobs/job_options.h"
#include "client/kvctl/jobs/job_view.h"
#include "client/kvctl/jobs/output_effects.h"
#include "client/kvctl/jobs/sql_result.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/job_text.h"
#include "client/kvctl/text/sql_rows.h"
#include "client/kvctl/text/sql_text.h"
#include "client/lib/sql/statement.h"
#include "proto/foundation/base/status_message.h"

namespace kvd::kvctl {
namespace {

constexpr char kSqlFooter[] =
    "Without a statement or --file, the statement is read from standard input. The table sales is\n"
    "the prefix sales/; kvctl table list shows the tables. Rows go to standard output, and a\n"
    "summary to standard error. Exit code: 2 if the statement is refused, 1 if its job failed or\n"
    "was cancelled. Ctrl-C on a terminal cancels the job.\n"
    "In the shell, write the statement without quotes, after any options.\n"
    "Examples:\n"
    "  kvctl sql 'SELECT shop, sum(amount) FROM sales GROUP BY shop ORDER BY 2 DESC'\n"
    "  kvctl sql 'SELECT * FROM sales WHERE shop = $1' --param Osaka --format csv\n"
    "  kvctl sql 'CREATE TABLE large AS SELECT * FROM sales WHERE amount > 500' --replace\n"
    "  kvctl sql 'EXPLAIN SELECT count(*) FROM sales'";

struct SqlArgs {
  std::optional<std::string> statement;
  std::optional<std::string> file;
  std::vector<std::string> parameters;
  std::string format;
  SqlOptions options;
  v1::JobLimits limits;
  bool verbatim = false;
  bool detach = false;
  bool dry_run = false;
};

std::string ReadStatement(const Context& context, const SqlArgs& args) {
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  std::string text;
  if (args.statement) {
    text = *args.statement;
  } else if (args.file && *args.file != "-") {
    text = OrFail(ReadWhole(*args.file));
  } else if (args.file || (!context.in_shell && isatty(STDIN_FILENO) == 0)) {
    text = ReadStandardInput(context);
  }
  if (text.starts_with(kByteOrderMark)) text.erase(0, kByteOrderMark.size());
  if (absl::StripAsciiWhitespace(text).empty())
    throw Failure{absl::InvalidArgumentError(
        "no statement given: pass it as an argument, with --file or on standard input")};
  return text;
}

RowFormat SqlFormatOf(const Context& context, const SqlArgs& args) {
  if (args.format == "csv") return RowFormat::kCsv;
  bool json = args.format == "json" || (args.format.empty() && context.json());
  return json ? RowFormat::kJson : RowFormat::kText;
}

bool Drops(const v1::JobSpec& spec) {
  return spec.output().drop() != v1::JobOutput::DROP_UNSPECIFIED;
}

class SqlCommand {
 public:
  SqlCommand(Context& context, const SqlArgs& args)
      : context_(context),
        args_(args),
        format_(SqlFormatOf(context, args)),
        statement_(ReadStatement(context, args)),
        client_(JobsOf(context)) {}

  void Run() {
    auto prepared = client::PrepareStatement(&client_, statement_, args_.options);
    if (!prepared.ok()) Fail(prepared.status());
    v1::JobSpec* spec = prepared->mutable_spec();
    spec->mutable_limits()->MergeFrom(args_.limits);
    if (prepared->explain()) return Explain(*spec);
    OutputEffects effects(context_, *spec);
    if (args_.dry_run) return effects.ShowDryRunResult();
    auto id = SubmitJob(&client_, *spec);
    if (!id.ok()) Fail(id.status());
    if (args_.detach) {
      std::cout << (format_ == RowFormat::kJson ? absl::StrCat(R"({"job_id": ")", *id, "\"}\n")
                                                : absl::StrCat(*id, "\n"));
      return;
    }
    v1::JobStatus job = AwaitJob(context_, &client_, *id, OnCtrlC::kCancel);
    ShowResult(job);
    effects.PrintUndo(job);
  }

 private:
  [[noreturn]] void Fail(const absl::Status& status, int exit_code = 0) const {
    if (context_.json()) throw Failure{status, exit_code};
    const std::string message(status.message());
    throw Failure{WithMessage(status, EscapeControls(message) + MarkPosition(statement_, message)),
                  exit_code};
  }

  void Explain(const v1::JobSpec& spec) {
    if (args_.detach) Fail(absl::InvalidArgumentError("--detach: EXPLAIN creates no job"));
    auto plan = client::ExplainStatement(&client_, spec);
    if (!plan.ok()) Fail(plan.status());
    if (format_ == RowFormat::kText) {
      for (const std::string& line : plan->lines()) std::cout << EscapeControls(line) << "\n";
      return;
    }
    v1::JobStatus shape;
    shape.add_output_columns(client::kPlanColumn);
    SqlRowWriter writer(shape, format_, args_.verbatim, &std::cout);
    for (const std::string& line : plan->lines()) writer.Add(client::SqlRowParser::Cells{line});
    writer.Flush();
  }

  void ShowResult(const v1::JobStatus& job) {
    if (int code = ExitCodeOf(job); code != 0) {
      bool failed = job.state() == v1::JobStatus::FAILED;
      Fail(absl::Status(
               failed ? absl::StatusCode::kFailedPrecondition : absl::StatusCode::kCancelled,
               absl::StrCat("job ", job.job_id(), failed ? " failed" : " was cancelled",
                            job.reason().empty() ? "" : ": ", job.reason())),
           code);
    }
    // Before the rows, because a reader such as head may end kvctl while it prints them.
    std::cerr << DoubtsText(job) << SkippedText(job);
    if (job.spec().output().prefix().empty()) {
      client::ResultReader reader(&client_, job.job_id(), std::nullopt);
      PrintSqlRows(job, &reader, format_, args_.verbatim, /*limit=*/0);
    } else {
      ShowCreated(job);
    }
    std::string warnings = WarningsText(job);
    if (!warnings.empty()) std::cerr << "kvctl: " << warnings;
    if (!Drops(job.spec())) std::cerr << SqlSummary(job);
  }

  // The status of a continuous job does not count its output.
  void ShowCreated(const v1::JobStatus& job) const {
    const std::string& prefix = job.spec().output().prefix();
    const uint64_t rows = job.output_records();
    if (format_ == RowFormat::kJson) {
      std::cout << R"({"job_id": ")" << job.job_id() << "\", " << JsonBytes("prefix", prefix)
                << (job.has_standing() ? "" : absl::StrCat(", \"rows\": ", rows)) << "}\n";
    } else if (Drops(job.spec())) {
      std::cout << "OK " << Escape(prefix) << " is dropped"
                << (job.spec().output().if_exists() ? ", if it existed\n" : "\n");
    } else if (job.has_standing()) {
      std::cout << "OK job " << job.job_id() << " maintains " << Escape(prefix) << "\n";
    } else {
      std::cout << "OK " << rows << (rows == 1 ? " row in " : " rows in ") << Escape(prefix)
                << "\n";
    }
  }

  Context& context_;
  const SqlArgs& args_;
  const RowFormat format_;
  const std::string statement_;
  client::JobsClient client_;
};

}  // namespace

void AddSqlCommand(CLI::App& app, Context& context) {
  auto args = std::make_shared<SqlArgs>();
  CLI::App* sql = app.add_subcommand("sql", "Run an SQL statement, and print its result");
  sql->footer(kSqlFooter);
  auto* statement =
      sql->add_option("statement", args->statement,
                      "SELECT, CREATE TABLE, CREATE MATERIALIZED VIEW, DROP or EXPLAIN");
  sql->add_option("-f,--file", args->file, "File with the statement; - for standard input")
      ->excludes(statement);
  auto* parameters = sql->add_option("--param", args->parameters,
                                     "The value of $1; repeat it for $2 and so on. \\N is NULL")
                         ->allow_extra_args(false);
  sql->add_option("--time-zone", args->options.time_zone,
                  "Time zone of the statement, such as Europe/Oslo (default: UTC)");
  AddTimeOption(sql, "--at,--timestamp", "Read all tables at this timestamp or time (default: now)",
                SmallNumbers::kAccepted, &args->options.timestamp);
  sql->add_option("--format", args->format,
                  "Row format; json is one object per line (default: table, or json with -o json)")
      ->check(CLI::IsMember({"table", "csv", "json"}));
  sql->add_flag("--verbatim", args->verbatim,
                "In CSV, do not put ' before text that a spreadsheet would evaluate as a formula");
  sql->add_flag("--replace", args->options.replace,
                "For CREATE: replace all keys under the prefix, instead of failing");
  sql->add_flag("--dry-run", args->dry_run, kOutputDryRunHelp);
  sql->add_flag("--detach", args->detach,
                "Print the job's id and exit; job result prints the rows later");
  sql->add_option("--name", args->options.name, "Display name of the job");
  sql->add_option("--priority", args->options.priority,
                  "A user's jobs with a higher priority run first")
      ->check(CLI::Range(0, 10));
  AddLimitOptions(sql, &args->limits);
  sql->callback([&context, args, parameters] {
    // CLI11's conversion to a vector drops the value {}.
    for (const std::string& value : parameters->results())
      args->options.parameters.push_back(value == "\\N" ? std::nullopt : std::optional(value));
    SqlCommand(context, *args).Run();
  });
}

}  // namespace kvd::kvctl
