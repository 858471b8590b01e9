#include "client/kvctl/jobs/job_options.h"

#include <iostream>
#include <map>
#include <set>

#include "absl/strings/ascii.h"
#include "client/kvctl/common/time_option.h"
#include "client/kvctl/text/job_spec.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::kvctl {
namespace {

struct LimitFlag {
  const char* name;
  const char* help;
  uint64_t most;
  void (*set)(uint64_t value, v1::JobLimits* limits);
};

constexpr char kLimitsGroup[] = "Limits";
constexpr uint64_t kMebibyte = 1 << 20;
constexpr uint64_t kMany = uint64_t{1} << 31;

constexpr LimitFlag kLimits[] = {
    {"--memory-mb", "MiB of memory for each task (default: 64)", kMany,
     [](uint64_t v, v1::JobLimits* limits) { limits->set_memory_bytes(v * kMebibyte); }},
    {"--cpu-s", "Seconds of CPU for the code of each attempt (default: 600)", kMany,
     [](uint64_t v, v1::JobLimits* limits) { limits->set_cpu_ms(v * 1'000); }},
    {"--spill-mb", "MiB of a store's disk for each attempt (default: 4,096)", kMany,
     [](uint64_t v, v1::JobLimits* limits) { limits->set_spill_bytes(v * kMebibyte); }},
    {"--output-mb", "MiB that a task may emit (default: 16,384)", kMany,
     [](uint64_t v, v1::JobLimits* limits) { limits->set_output_bytes(v * kMebibyte); }},
    {"--attempts", "Attempts of a task before the job fails (default: 4)", kMany,
     [](uint64_t v, v1::JobLimits* limits) { limits->set_attempts(static_cast<uint32_t>(v)); }},
    {"--bad-records", "Records that may be skipped when the code fails on them (default: none)",
     kMany, [](uint64_t v, v1::JobLimits* limits) { limits->set_bad_records(v); }},
    {"--deadline-s", "Seconds after which the job fails (default: the setting job-deadline-max-s)",
     kMany, [](uint64_t v, v1::JobLimits* limits) { limits->set_deadline_ms(v * 1'000); }},
    {"--concurrency", "Maximum concurrent attempts (default: as capacity allows)", kMany,
     [](uint64_t v, v1::JobLimits* limits) { limits->set_concurrency(static_cast<uint32_t>(v)); }},
};

// none: not even the recipe's.
const std::map<std::string, v1::JobSpec::Aggregator> kAggregators = {
    {"sum", v1::JobSpec::SUM},           {"count", v1::JobSpec::COUNT}, {"min", v1::JobSpec::MIN},
    {"max", v1::JobSpec::MAX},           {"topk", v1::JobSpec::TOPK},   {"hll", v1::JobSpec::HLL},
    {"none", v1::JobSpec::NO_AGGREGATOR}};
const std::map<std::string, v1::JobSpec::Order> kOrders = {
    {"none", v1::JobSpec::NO_ORDER},
    {"partition", v1::JobSpec::WITHIN_PARTITION},
    {"total", v1::JobSpec::TOTAL}};

template <class Value>
std::vector<std::string> Names(const std::map<std::string, Value>& values) {
  std::vector<std::string> names;
  for (const auto& [name, value] : values) names.push_back(name);
  return names;
}

// The name that the script of a flag gives the job.
std::string ScriptOf(const std::string& code) {
  return code.starts_with("lua:") || code.starts_with("python:") ? code.substr(code.find(':') + 1)
                                                                 : "";
}

}  // namespace

std::shared_ptr<JobOptions> JobOptions::AddTo(CLI::App* command) {
  auto o = std::make_shared<JobOptions>();
  command->add_option("recipe", o->recipe_, "Job template; kvctl job templates lists them");
  command
      ->add_option("--input", o->inputs_,
                   "prefix:P or range:START..END (END is exclusive); may be repeated")
      ->allow_extra_args(false);
  command->add_option("--output", o->output_,
                      "prefix:P (one row per key; replaces keys that jobs have written), json or "
                      "csv (files for job result), or inline (default)");
  auto* merge = command->add_flag("--merge", o->merge_,
                                  "Keep the rows under the prefix that the job does not write");
  command
      ->add_flag("--replace", o->replace_,
                 "Replace all keys under the prefix, including those that no job has written")
      ->excludes(merge);
  command->add_flag("--continuous,--standing", o->standing_,
                    "Keep --output prefix:P up to date as the input changes, until job cancel");
  command->add_flag("--allow-empty", o->allow_empty_,
                    "Accept an empty input, even if that deletes the existing output");
  command
      ->add_option("-p,--parameter", o->parameters_,
                   "NAME=VALUE for the job's code; may be repeated")
      ->allow_extra_args(false);
  command->add_option("--select", o->select_,
                      "For query: columns and aggregates, such as 'shop, sum(amount)'");
  command->add_option(
      "--where", o->where_,
      "For query, group-by and count-distinct: a row filter, such as 'status >= 500'");
  command->add_option("--file", o->file_,
                      "Job spec in JSON or Protobuf's text format; other options override it");
  command->add_option("--name", o->name_, "Display name (default: the template's name)");
  command->add_option("--priority", o->priority_, "A user's jobs with a higher priority run first")
      ->check(CLI::Range(0, 10));
  AddTimeOption(command, "--at,--timestamp",
                "Read the input at this timestamp or time, such as the \"read at\" of job show "
                "(default: now)",
                SmallNumbers::kAccepted, [options = &*o](const TimeArgument& time) {
                  options->timestamp_ = time.timestamp.value();
                });
  o->AddCode(command);
  o->AddLimits(command);
  return o;
}

void JobOptions::AddCode(CLI::App* command) {
  constexpr char kGroup[] = "Functions, overriding the template's";
  auto add = [&](const char* name, auto* value, const char* help) {
    return command->add_option(name, *value, help)->group(kGroup);
  };
  add("--python", &python_,
      "Python file that defines map, and optionally combine, reduce and partition");
  add("--map", &map_,
      "Map function: builtin:NAME, lua:FILE, python:FILE, native:NAME or 'pipe:PROGRAM "
      "ARGUMENT...'");
  add("--combine", &combine_, "Combines one map task's values for each key; as --map");
  add("--reduce", &reduce_, "Receives each key with all its values; as --map");
  add("--partition", &partition_, "Assigns each key to a reducer; as --map, without pipe:");
  add("--aggregator", &aggregator_, "Built-in aggregation of each key's values")
      ->check(CLI::IsMember(Names(kAggregators)));
  add("--top", &top_, "For --aggregator topk: the number of values to keep");
  add("--order", &order_, "Sort the output within each partition, or across all partitions")
      ->check(CLI::IsMember(Names(kOrders)));
  add("--reducers", &reducers_, "Number of output partitions (default: by input size)");
}

void AddLimitOptions(CLI::App* command, v1::JobLimits* limits) {
  for (const LimitFlag& flag : kLimits) {
    command
        ->add_option_function<uint64_t>(
            flag.name, [limits, set = flag.set](uint64_t value) { set(value, limits); }, flag.help)
        ->check(CLI::Range(uint64_t{1}, flag.most).description(""))
        ->group(kLimitsGroup);
  }
}

void JobOptions::AddLimits(CLI::App* command) {
  AddLimitOptions(command, &limits_);
  command
      ->add_option("--split-mb,--slice-mb", slice_mb_,
                   "Size of an input split, in MiB (default: 4 to 64, by input size)")
      ->check(CLI::Range(1, 1'024))
      ->group(kLimitsGroup);
}

void JobOptions::SetCode(v1::JobSpec* spec) const {
  auto set = [](const std::string& flag, const std::string& text, auto&& code) {
    if (text.empty()) return;
    absl::Status status = ParseCode(text, ReadWhole, code());
    if (!status.ok()) {
      throw Failure{WithPrefix(status, flag, ": ")};
    }
  };
  if (!python_.empty()) OrFail(SetPythonFile(python_, ReadWhole, spec));
  set("--map", map_, [spec] { return spec->mutable_map(); });
  set("--combine", combine_, [spec] { return spec->mutable_combine(); });
  set("--reduce", reduce_, [spec] { return spec->mutable_reduce(); });
  set("--partition", partition_, [spec] { return spec->mutable_partition(); });
}

// In the place of whatever job the file has.
void JobOptions::SetRecipe(v1::JobSpec* spec) const {
  spec->clear_map();
  spec->clear_combine();
  spec->clear_reduce();
  spec->clear_partition();
  spec->clear_aggregator();
  spec->clear_top();
  spec->clear_order();
  spec->clear_name();
  spec->set_recipe(recipe_);
}

void JobOptions::CheckTexts() const {
  for (const auto& [flag, text] : {std::pair{"the job template", &recipe_},
                                   {"--name", &name_},
                                   {"--python", &python_},
                                   {"--map", &map_},
                                   {"--combine", &combine_},
                                   {"--reduce", &reduce_},
                                   {"--partition", &partition_}}) {
    OrFail(CheckUtf8(flag, *text));
  }
}

v1::JobSpec JobOptions::WithOptions(const Context& context, v1::JobSpec spec) const {
  BytesOf bytes = [&context](const std::string& text) { return context.Bytes(text); };
  CheckTexts();
  if (!recipe_.empty()) SetRecipe(&spec);
  if (!inputs_.empty()) spec.clear_inputs();
  for (const std::string& text : inputs_) *spec.add_inputs() = OrFail(ParseInput(text, bytes));
  if (merge_ && output_.empty() && !spec.output().prefix().empty()) {
    spec.mutable_output()->set_kind(v1::JobOutput::MERGE);
  } else if (!output_.empty() || merge_) {
    *spec.mutable_output() = OrFail(ParseOutput(output_, merge_, bytes));
  }
  if (replace_) {
    if (spec.output().kind() != v1::JobOutput::REPLACE) {
      throw Failure{absl::InvalidArgumentError("--replace needs --output prefix:P")};
    }
    spec.mutable_output()->set_replace_all(true);
  }
  if (allow_empty_) spec.set_allow_empty(true);
  if (standing_) spec.set_standing(true);
  std::set<std::string> named;
  for (const std::string& text : parameters_) {
    OrFail(ParseParameter(text, &spec));
    if (const std::string name = text.substr(0, text.find('=')); !named.insert(name).second)
      std::cerr << "warning: -p " << Readable(name)
                << " is repeated, and only its last value counts\n";
  }
  if (select_) OrFail(ParseParameter("select=" + *select_, &spec));
  if (where_) OrFail(ParseParameter("where=" + *where_, &spec));
  SetCode(&spec);
  if (!aggregator_.empty()) spec.set_aggregator(kAggregators.at(aggregator_));
  if (top_) spec.set_top(*top_);
  if (!order_.empty()) spec.set_order(kOrders.at(order_));
  if (reducers_) spec.set_reducers(*reducers_);
  if (priority_) spec.set_priority(*priority_);
  if (timestamp_) spec.set_timestamp(*timestamp_);
  if (slice_mb_) spec.set_slice_bytes(*slice_mb_ * kMebibyte);
  if (limits_.ByteSizeLong() > 0) spec.mutable_limits()->MergeFrom(limits_);
  if (!name_.empty()) spec.set_name(name_);
  if (spec.name().empty() && spec.recipe().empty()) {
    spec.set_name(DefaultName(spec, map_.empty() ? python_ : ScriptOf(map_)));
  }
  if (spec.recipe().empty() && !spec.has_map()) {
    throw Failure{
        absl::InvalidArgumentError("no job given: specify a job template (kvctl job templates "
                                   "lists them), --python, --map or --file")};
  }
  if (spec.inputs().empty())
    throw Failure{absl::InvalidArgumentError(
        "no input given: specify --input prefix:P, or inputs in --file")};
  return spec;
}

}  // namespace kvd::kvctl
