// job list, show, watch, cancel, logs, functions, setting.
#include "client/kvctl/jobs/job_commands.h"

#include "absl/strings/str_cat.h"
#include "client/kvctl/jobs/job_view.h"
#include "client/kvctl/jobs/output_effects.h"
#include "client/kvctl/text/cluster/controller_text.h"
#include "client/kvctl/text/job_spec.h"
#include "client/kvctl/text/job_text.h"
#include "client/kvctl/text/message_json.h"

namespace kvd::kvctl {
namespace {

using JobsStub = v1::Jobs::Stub;

constexpr char kExamples[] =
    "Examples:\n  kvctl job run word-count --input prefix:books/ --output prefix:counts/\n"
    "  kvctl job run grep -p pattern='error|panic' --input prefix:logs/\n"
    "  kvctl job dry-run --map lua:map.lua --input prefix:logs/\n"
    "  kvctl job functions group-by\n"
    "A job reads its input at one timestamp. Its output appears atomically, or not at all. It\n"
    "continues if kvctl exits.";

std::shared_ptr<uint64_t> AddJobNumber(CLI::App* command) {
  auto id = std::make_shared<uint64_t>(0);
  command->add_option("job", *id, "Job id, as printed by run, submit and list")->required();
  return id;
}

template <class Response>
void Show(const Context& context, const Response& response, const std::string& text) {
  std::cout << (context.json() ? ToPlainJson(response) + "\n" : text);
}

void AddLookCommands(CLI::App* job, Context& context, int* exit_code) {
  auto list = std::make_shared<v1::ListJobsRequest>();
  CLI::App* command = job->add_subcommand("list", "Show jobs, the newest first");
  command->add_flag_callback(
      "--open", [list] { list->set_open(true); }, "Only unfinished jobs");
  command->add_option_function<uint32_t>(
      "--limit", [list](uint32_t limit) { list->set_limit(limit); },
      "Maximum number of jobs (default: 100)");
  command->add_option_function<uint64_t>(
      "--before", [list](uint64_t id) { list->set_before(id); }, "Only jobs with a lower id");
  command->callback([&context, list] {
    auto jobs = OrFail(JobsOf(context).Call(&JobsStub::ListJobs, *list));
    Show(context, jobs, JobsText(jobs));
  });

  CLI::App* show = job->add_subcommand("show", "Show the full report of a job");
  auto id = AddJobNumber(show);
  show->callback([&context, id] {
    v1::GetJobRequest request;
    request.set_job_id(*id);
    v1::JobStatus status = OrFail(JobsOf(context).Call(&JobsStub::GetJob, request)).job();
    Show(context, status, JobText(status));
  });

  CLI::App* watch = job->add_subcommand("watch", "Show a job's progress until it finishes");
  watch->footer("Exit code: 0 if the job is done, 1 if it failed or was cancelled.");
  id = AddJobNumber(watch);
  watch->callback([&context, id, exit_code] {
    client::JobsClient client = JobsOf(context);
    v1::JobStatus status = AwaitJob(context, &client, *id);
    Show(context, status, JobText(status));
    if (status.spec().output().replace_all()) PrintOutputUndo(context, status);
    *exit_code = ExitCodeOf(status);
  });
}

void AddCancelCommand(CLI::App* job, Context& context) {
  CLI::App* cancel =
      job->add_subcommand("cancel", "Cancel a job, unless it is already publishing its output");
  auto id = AddJobNumber(cancel);
  auto reason = std::make_shared<std::string>();
  cancel->add_option("--reason", *reason, "Free text that is recorded with the job");
  cancel->callback([&context, id, reason] {
    v1::CancelJobRequest request;
    request.set_job_id(*id);
    OrFail(CheckUtf8("--reason", *reason));
    request.set_reason(*reason);
    (void)OrFail(JobsOf(context).Call(&JobsStub::CancelJob, request));
    std::cout << (context.json() ? "{}\n" : absl::StrCat("OK job ", *id, " is cancelled\n"));
  });
}

void AddLogsCommand(CLI::App* job, Context& context) {
  CLI::App* logs = job->add_subcommand("logs", "Show what a job's code has printed");
  auto id = AddJobNumber(logs);
  logs->callback([&context, id] {
    v1::FetchLogRequest request;
    request.set_job_id(*id);
    auto log = OrFail(JobsOf(context).Call(&JobsStub::FetchLog, request));
    // A log may outlive its job; but of one that never was there is nothing to show.
    if (log.lines().empty() && log.missing_store_ids().empty()) {
      v1::GetJobRequest job;
      job.set_job_id(*id);
      (void)OrFail(JobsOf(context).Call(&JobsStub::GetJob, job));
    }
    Show(context, log, LogText(log));
    for (uint64_t store : log.missing_store_ids()) {
      std::cerr << "kvctl: store " << store << " did not respond: its lines are missing\n";
    }
  });
}

void AddFunctionsCommand(CLI::App* job, Context& context) {
  CLI::App* functions =
      job->add_subcommand("functions", "List the job templates and built-in functions");
  functions->alias("templates");
  auto name = std::make_shared<std::string>();
  functions->add_option("name", *name,
                        "Show only this job template or function, with its parameters");
  functions->callback([&context, name] {
    auto all = OrFail(JobsOf(context).Call(&JobsStub::ListFunctions, v1::ListFunctionsRequest()));
    if (!name->empty()) all = OrFail(FunctionsOf(all, *name));
    Show(context, all, name->empty() ? FunctionsText(all) : FunctionText(all));
  });
}

void AddSettingCommands(CLI::App* job, Context& context) {
  CLI::App* setting = job->add_subcommand("setting", "Show and change the settings for all jobs");
  setting->require_subcommand(1);
  setting->add_subcommand("list", "Show all settings")->callback([&context] {
    auto all =
        OrFail(JobsOf(context).Call(&JobsStub::ListJobSettings, v1::ListJobSettingsRequest()));
    Show(context, all, SettingsText(all));
  });
  auto request = std::make_shared<std::pair<std::string, uint64_t>>();
  CLI::App* set = setting->add_subcommand("set", "Change a setting");
  set->add_option("name", request->first, "Name of the setting, as in job setting list")
      ->required();
  set->add_option("value", request->second, "The new value, a number")->required();
  set->callback([&context, request] {
    v1::SetJobSettingRequest message;
    message.set_name(request->first);
    message.set_value(request->second);
    (void)OrFail(JobsOf(context).Call(&JobsStub::SetJobSetting, message));
    std::cout << (context.json()
                      ? "{}\n"
                      : absl::StrCat("OK ", request->first, " is ", request->second, "\n"));
  });
}

}  // namespace

void AddJobCommands(CLI::App& app, Context& context, int* exit_code) {
  CLI::App* job = app.add_subcommand("job", "Run and manage queries and MapReduce jobs");
  job->require_subcommand(1);
  job->footer(kExamples);
  AddJobRunCommands(job, context, exit_code);
  AddLookCommands(job, context, exit_code);
  AddCancelCommand(job, context);
  AddLogsCommand(job, context);
  AddJobResultCommand(job, context);
  AddFunctionsCommand(job, context);
  AddSettingCommands(job, context);
}

}  // namespace kvd::kvctl
