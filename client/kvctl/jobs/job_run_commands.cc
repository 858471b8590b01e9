// job run, submit, dry-run: what takes a spec.
#include "absl/strings/str_cat.h"
#include "client/kvctl/jobs/job_commands.h"
#include "client/kvctl/jobs/job_options.h"
#include "client/kvctl/jobs/job_tables.h"
#include "client/kvctl/jobs/job_view.h"
#include "client/kvctl/jobs/output_effects.h"
#include "client/kvctl/text/job_rows.h"
#include "client/kvctl/text/job_text.h"
#include "client/kvctl/text/message_json.h"

namespace kvd::kvctl {
namespace {

bool IsQuery(const v1::JobSpec& spec) {
  return spec.recipe() == "query" || spec.recipe() == "join-tables";
}

// Rows are printed of an output that was to be inline, also if it became too large for that.
void ShowEnd(const Context& context, client::JobsClient* client, const v1::JobStatus& job,
             const std::string& report, bool is_inline, uint64_t limit) {
  bool done = ExitCodeOf(job) == 0;
  auto kind = job.spec().output().kind();
  bool rows = done && is_inline;
  std::cerr << DoubtsText(job);
  if (context.json()) {
    std::cout << "{\"job\": " << ToPlainJson(job);
    const char* before = ", \"rows\": [";
    if (rows) {
      client::ResultReader reader(client, job.job_id(), std::nullopt);
      ForRows(&reader, limit, [&](const auto& row) {
        std::string text = RowText(RowFormat::kJson, row.key(), row.value());
        text.pop_back();
        std::cout << before << text;
        before = ", ";
      });
      std::cout << (before[2] == '"' ? ", \"rows\": []" : "]");
    }
    std::cout << "}\n";
    return;
  }
  std::string warnings = WarningsText(job);
  if (!warnings.empty()) std::cerr << "kvctl: " << warnings;
  // Rows are alone on standard output, and where a job has failed there are none.
  (done && !is_inline ? std::cout : std::cerr) << report << std::flush;
  if (rows) {
    client::ResultReader reader(client, job.job_id(), std::nullopt);
    PrintResult(job.spec(), &reader, RowFormat::kText, limit);
  } else if (done && (kind == v1::JobOutput::JSON_LINES || kind == v1::JobOutput::CSV)) {
    std::cout << "\nfetch the rows with: kvctl job result " << job.job_id() << " --to DIRECTORY\n";
  }
}

void AddRun(CLI::App* job, Context& context, int* exit_code) {
  CLI::App* run =
      job->add_subcommand("run", "Submit a job, and show its progress until it finishes");
  run->footer(
      "An inline output is printed at the end as KEY TAB VALUE; nothing else goes to standard "
      "output.\n"
      "If it exceeds 1 MiB, it is kept in files, which job result reads too. Exit code: 0 if the "
      "job is\n"
      "done, 1 if it failed or was cancelled. Ctrl-C stops kvctl, but not the job.\n"
      "A spec in a file has the fields of the gRPC message kvd.v1.JobSpec, such as\n"
      "  {\"recipe\": \"word-count\", \"inputs\": [{\"prefix\": \"books/\"}], \"map\": {\"lua\": "
      "\"@map.lua\"}}\n"
      "where @PATH names a script, relative to the spec. Lines of --- separate the jobs of a "
      "chain.\n"
      "Examples:\n  kvctl job run query --select 'shop, avg(amount)' --where 'amount > 0' --input "
      "prefix:sales/\n"
      "  kvctl job run word-count --input prefix:books/ --output prefix:counts/\n"
      "  kvctl job run group-by -p key=2 -p value=5 --input prefix:orders/ --output csv\n"
      "  kvctl job run --map lua:map.lua --aggregator sum --input range:a..m --limit 20");
  auto options = JobOptions::AddTo(run);
  auto limit = std::make_shared<uint64_t>(0);
  run->add_option("--limit", *limit, "Maximum number of rows of an inline output to print");
  auto verbose = std::make_shared<bool>(false);
  run->add_flag("--verbose", *verbose, "For a query, print the full report instead of one line");
  auto* dry_run = run->add_flag("--dry-run")->description(kOutputDryRunHelp);
  run->callback([&context, options, limit, verbose, dry_run, exit_code] {
    std::vector<v1::JobSpec> chain = options->Chain(context);
    client::JobsClient client = JobsOf(context);
    for (v1::JobSpec& spec : chain) {
      OutputEffects effects(context, spec);
      if (*dry_run) {
        effects.ShowDryRunResult();
        continue;
      }
      AddLayouts(context, &spec);
      v1::JobStatus over = AwaitJob(context, &client, OrFail(SubmitJob(&client, spec)));
      *exit_code = ExitCodeOf(over);
      bool summary = IsQuery(spec) && !*verbose;
      std::string report = summary ? JobSummary(over) : JobText(over);
      auto kind = spec.output().kind();
      bool is_inline = kind == v1::JobOutput::INLINE || kind == v1::JobOutput::KIND_UNSPECIFIED;
      if (&spec != &chain.back() && !is_inline && !context.json()) {
        std::cerr << DoubtsText(over) << WarningsText(over) << report;
      } else {
        ShowEnd(context, &client, over, report, is_inline, *limit);
      }
      if (*exit_code != 0) return;
      effects.PrintUndo(over);
      SaveResultLayout(context, over.spec());
    }
  });
}

void AddSubmit(CLI::App* job, Context& context) {
  CLI::App* submit = job->add_subcommand("submit", "Submit a job and print its id");
  submit->footer("The options are those of job run. Follow the job with: kvctl job watch N");
  auto options = JobOptions::AddTo(submit);
  auto* dry_run = submit->add_flag("--dry-run")->description(kOutputDryRunHelp);
  submit->callback([&context, options, dry_run] {
    v1::JobSpec spec = options->Spec(context);
    OutputEffects effects(context, spec);
    if (*dry_run) return effects.ShowDryRunResult();
    client::JobsClient client = JobsOf(context);
    uint64_t id = OrFail(SubmitJob(&client, spec));
    if (!spec.output().prefix().empty() && IsQuery(spec) && !StoresResolveTables(context))
      std::cerr << "kvctl: below cluster version 8, only job run stores an output's columns\n";
    std::cout << (context.json() ? absl::StrCat("{\"job_id\": \"", id, "\"}\n")
                                 : absl::StrCat(id, "\n"));
  });
}

void AddDryRun(CLI::App* job, Context& context, int* exit_code) {
  CLI::App* dry_run = job->add_subcommand(
      "dry-run", "Try a job's code on the first records of its input; nothing is written");
  dry_run->footer(
      "Shows what map emits for each record (RECORD -> KEY TAB VALUE), and the output that the "
      "job\n"
      "would have if there were no more records. Exit code: 1 if the code failed.");
  auto options = JobOptions::AddTo(dry_run);
  auto records = std::make_shared<uint32_t>(10);
  dry_run->add_option("--records", *records, "Number of input records")
      ->check(CLI::Range(1, 10'000))
      ->capture_default_str();
  dry_run->callback([&context, options, records, exit_code] {
    v1::DryRunRequest request;
    *request.mutable_spec() = options->Spec(context);
    request.set_records(*records);
    auto told = OrFail(JobsOf(context).Call(&v1::Jobs::Stub::DryRun, request));
    std::cout << (context.json() ? ToPlainJson(told) + "\n" : DryRunText(told));
    *exit_code = told.error().empty() ? 0 : 1;
  });
}

}  // namespace

void AddJobRunCommands(CLI::App* job, Context& context, int* exit_code) {
  AddRun(job, context, exit_code);
  AddSubmit(job, context);
  AddDryRun(job, context, exit_code);
}

}  // namespace kvd::kvctl
