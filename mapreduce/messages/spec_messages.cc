// Specs from and to messages.
#include "absl/strings/str_cat.h"
#include "mapreduce/messages/messages.h"
#include "mapreduce/messages/recipe.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/names/user_names.h"

namespace kvd::jobs {
namespace {

absl::Status UnknownNumber(std::string_view field, int number) {
  return absl::InvalidArgumentError(
      absl::StrCat(ToAbsl(field), " is ", number, ", which this version does not support"));
}

// Without code but with parameters: the recipe's function with these.
Code FromCode(const v1::Code& message) {
  Code code;
  code.parameters.insert(message.parameters().begin(), message.parameters().end());
  switch (message.code_case()) {
    case v1::Code::kBuiltin:
      code.kind = CodeKind::kBuiltin;
      code.text = message.builtin();
      break;
    case v1::Code::kLua:
      code.kind = CodeKind::kLua;
      code.text = message.lua();
      break;
    case v1::Code::kNative:
      code.kind = CodeKind::kNative;
      code.text = message.native();
      break;
    case v1::Code::kPython:
      code.kind = CodeKind::kPython;
      code.text = message.python();
      break;
    case v1::Code::kPipe:
      code.kind = CodeKind::kPipe;
      code.text = message.pipe();
      break;
    case v1::Code::CODE_NOT_SET: break;
  }
  return code;
}

absl::Status ReadInputs(const v1::JobSpec& message, JobSpec* spec) {
  for (int i = 0; i < message.inputs_size(); ++i) {
    const v1::JobInput& input = message.inputs(i);
    if (input.has_prefix()) {
      spec->inputs.push_back({input.prefix(), PrefixEnd(input.prefix())});
    } else if (input.has_range()) {
      spec->inputs.push_back({input.range().start(), input.range().end()});
    } else {
      return absl::InvalidArgumentError(
          absl::StrCat("inputs[", i, "] has neither prefix nor range"));
    }
  }
  return absl::OkStatus();
}

absl::Status ReadAggregator(const v1::JobSpec& message, Given* given) {
  if (!v1::JobSpec::Aggregator_IsValid(message.aggregator())) {
    return UnknownNumber("aggregator", message.aggregator());
  }
  if (message.aggregator() == v1::JobSpec::NO_AGGREGATOR) {
    given->aggregator = Aggregator::kNone;
  } else if (message.aggregator() != v1::JobSpec::AGGREGATOR_UNSPECIFIED) {
    given->aggregator = static_cast<Aggregator>(message.aggregator());
  }
  return absl::OkStatus();
}

absl::Status ReadOrder(const v1::JobSpec& message, Given* given) {
  switch (message.order()) {
    case v1::JobSpec::ORDER_UNSPECIFIED: break;
    case v1::JobSpec::NO_ORDER: given->order = Order::kNone; break;
    case v1::JobSpec::WITHIN_PARTITION: given->order = Order::kWithinPartition; break;
    case v1::JobSpec::TOTAL: given->order = Order::kTotal; break;
    default: return UnknownNumber("order", message.order());
  }
  return absl::OkStatus();
}

absl::Status ReadOutput(const v1::JobOutput& message, Destination* output) {
  if (!v1::JobOutput::Kind_IsValid(message.kind())) {
    return UnknownNumber("output.kind", message.kind());
  }
  if (message.kind() != v1::JobOutput::KIND_UNSPECIFIED) {
    output->kind = static_cast<OutputKind>(message.kind());
  }
  if (!v1::JobOutput::Drop_IsValid(message.drop()))
    return UnknownNumber("output.drop", message.drop());
  output->drop = static_cast<Dropped>(message.drop());
  output->if_exists = message.if_exists() && output->drop != Dropped::kNothing;
  output->prefix = message.prefix();
  output->replace_all = message.replace_all();
  if (output->replace_all && output->kind != OutputKind::kReplace) {
    return absl::InvalidArgumentError(
        "output.replace_all is given, but output.kind is not REPLACE");
  }
  return absl::OkStatus();
}

JobLimits FromLimits(const v1::JobLimits& message) {
  JobLimits limits;
  limits.memory_bytes = message.memory_bytes();
  limits.cpu_ms = message.cpu_ms();
  limits.spill_bytes = message.spill_bytes();
  limits.attempts = message.attempts();
  limits.bad_records = message.bad_records();
  limits.deadline_ms = message.deadline_ms();
  limits.output_bytes = message.output_bytes();
  limits.concurrency = message.concurrency();
  return limits;
}

// A function that was only given parameters has to come from the recipe.
absl::Status CheckCodes(const JobSpec& spec) {
  auto check = [](std::string_view field, const Code& code) {
    if (code || code.parameters.empty()) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat(ToAbsl(field), " has parameters, but neither builtin, lua nor native"));
  };
  absl::Status status = check("map", spec.map);
  status.Update(check("combine", spec.combine));
  status.Update(check("reduce", spec.reduce));
  status.Update(check("partition", spec.partition));
  return status;
}

// A recipe may add inputs, for which no permission has been checked if the job is a query.
absl::Status ReadQuery(const v1::JobSpec& message, JobSpec* spec) {
  constexpr size_t kQueryNameBytes = 60;
  if (!message.has_query()) return absl::OkStatus();
  if (!message.recipe().empty() || !message.parameters().empty())
    return absl::InvalidArgumentError("recipe and parameters cannot be used with a query");
  spec->query = FromMessage(message.query());
  if (spec->name.empty()) spec->name = QuerySummary(spec->query.text, kQueryNameBytes);
  if (spec->name.empty()) spec->name = "query";
  return Validate(spec->query);
}

void WriteQuery(const Query& query, v1::Query* out) {
  out->set_text(query.text);
  out->set_time_zone(query.time_zone);
  for (const std::optional<std::string>& parameter : query.parameters) {
    v1::Query::Parameter* added = out->add_parameters();
    if (parameter) added->set_text(*parameter);
  }
}

void WriteCode(const Code& code, v1::Code* out) {
  if (code.kind == CodeKind::kBuiltin) out->set_builtin(code.text);
  if (code.kind == CodeKind::kLua) out->set_lua(code.text);
  if (code.kind == CodeKind::kNative) out->set_native(code.text);
  if (code.kind == CodeKind::kPipe) out->set_pipe(code.text);
  if (code.kind == CodeKind::kPython) out->set_python(code.text);
  out->mutable_parameters()->insert(code.parameters.begin(), code.parameters.end());
}

void WriteLimits(const JobLimits& limits, v1::JobLimits* out) {
  out->set_memory_bytes(limits.memory_bytes);
  out->set_cpu_ms(limits.cpu_ms);
  out->set_spill_bytes(limits.spill_bytes);
  out->set_attempts(limits.attempts);
  out->set_bad_records(limits.bad_records);
  out->set_deadline_ms(limits.deadline_ms);
  out->set_output_bytes(limits.output_bytes);
  out->set_concurrency(limits.concurrency);
}

void WriteInput(const KeyRange& range, v1::JobInput* out) {
  if (IsPrefix(range)) {
    out->set_prefix(range.start);
  } else {
    out->mutable_range()->set_start(range.start);
    out->mutable_range()->set_end(range.end);
  }
}

// Kinds of output and aggregators have the protocol's numbers.
static_assert(static_cast<int>(OutputKind::kReplace) == v1::JobOutput::REPLACE);
static_assert(static_cast<int>(OutputKind::kInline) == v1::JobOutput::INLINE);
static_assert(static_cast<int>(Dropped::kView) == v1::JobOutput::DROP_VIEW);
static_assert(static_cast<int>(Aggregator::kSum) == v1::JobSpec::SUM);
static_assert(static_cast<int>(Aggregator::kHll) == v1::JobSpec::HLL);

}  // namespace

absl::StatusOr<JobSpec> FromMessage(const v1::JobSpec& message) {
  JobSpec spec;
  Given given;
  absl::Status status = ReadInputs(message, &spec);
  status.Update(ReadAggregator(message, &given));
  status.Update(ReadOrder(message, &given));
  status.Update(ReadOutput(message.output(), &spec.output));
  if (!status.ok()) return status;
  spec.name = message.name();
  spec.timestamp = Timestamp(message.timestamp());
  spec.map = FromCode(message.map());
  spec.combine = FromCode(message.combine());
  spec.reduce = FromCode(message.reduce());
  spec.partition = FromCode(message.partition());
  spec.aggregator = given.aggregator.value_or(Aggregator::kNone);
  spec.top = message.top();
  spec.order = given.order.value_or(Order::kNone);
  spec.reducers = message.reducers();
  spec.limits = FromLimits(message.limits());
  spec.priority = message.priority();
  spec.slice_bytes = message.slice_bytes();
  spec.submitter = MakeOwner(message.submitter(), message.submitter_id());
  spec.allow_empty = message.allow_empty();
  spec.standing = message.standing();
  status = ReadQuery(message, &spec);
  if (!status.ok()) return status;
  if (spec.query) return spec;
  if (!message.recipe().empty()) {
    auto recipe = FindRecipe(message.recipe());
    if (!recipe.ok()) return recipe.status();
    ApplyRecipe(*recipe, given, &spec);
  }
  status = CheckCodes(spec);
  if (status.ok()) {
    status = GiveParameters({message.parameters().begin(), message.parameters().end()}, &spec);
  }
  if (status.ok()) status = GiveJoinPrefixes(&spec);
  if (status.ok()) status = CheckNumbers(spec);
  if (status.ok()) status = CheckDistinctValue(spec);
  if (!status.ok()) return status;
  return spec;
}

v1::JobSpec ToMessage(const JobSpec& spec) {
  v1::JobSpec out;
  out.set_name(spec.name);
  for (const KeyRange& input : spec.inputs) WriteInput(input, out.add_inputs());
  out.set_timestamp(spec.timestamp.value());
  if (spec.map) WriteCode(spec.map, out.mutable_map());
  if (spec.combine) WriteCode(spec.combine, out.mutable_combine());
  if (spec.reduce) WriteCode(spec.reduce, out.mutable_reduce());
  if (spec.partition) WriteCode(spec.partition, out.mutable_partition());
  out.set_aggregator(spec.aggregator == Aggregator::kNone
                         ? v1::JobSpec::NO_AGGREGATOR
                         : static_cast<v1::JobSpec::Aggregator>(spec.aggregator));
  out.set_top(spec.top);
  out.set_order(spec.order == Order::kTotal             ? v1::JobSpec::TOTAL
                : spec.order == Order::kWithinPartition ? v1::JobSpec::WITHIN_PARTITION
                                                        : v1::JobSpec::NO_ORDER);
  out.set_reducers(spec.reducers);
  out.mutable_output()->set_kind(static_cast<v1::JobOutput::Kind>(spec.output.kind));
  out.mutable_output()->set_prefix(spec.output.prefix);
  out.mutable_output()->set_replace_all(spec.output.replace_all);
  out.mutable_output()->set_drop(static_cast<v1::JobOutput::Drop>(spec.output.drop));
  out.mutable_output()->set_if_exists(spec.output.if_exists);
  if (!(spec.limits == JobLimits())) WriteLimits(spec.limits, out.mutable_limits());
  out.set_priority(spec.priority);
  out.set_slice_bytes(spec.slice_bytes);
  out.set_submitter(NameOfOwner(spec.submitter));
  out.set_submitter_id(IdOfOwner(spec.submitter));
  out.set_allow_empty(spec.allow_empty);
  out.set_standing(spec.standing);
  if (spec.query) WriteQuery(spec.query, out.mutable_query());
  return out;
}

}  // namespace kvd::jobs
