#include "mapreduce/messages/recipe.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/functions/registry.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::jobs {
namespace {

using mapreduce::ParameterInfo;
using mapreduce::Recipe;

// The parameters of a join that are the inputs' prefixes.
constexpr const char* kJoinPrefixes[] = {"left", "right"};

bool Joins(const JobSpec& spec) {
  return spec.map.kind == CodeKind::kBuiltin &&
         (spec.map.text == "join-sides" || spec.map.text == "table-sides");
}

std::string WithoutDashes(std::string_view name) {
  std::string out(name);
  out.erase(std::remove(out.begin(), out.end(), '-'), out.end());
  return out;
}

void GiveFunction(const char* name, Code* code) {
  if (*code || name == nullptr) return;
  code->kind = CodeKind::kBuiltin;
  code->text = name;
}

Aggregator AggregatorOf(const Recipe& recipe) {
  if (!recipe.aggregator) return Aggregator::kNone;
  switch (recipe.aggregator->kind) {
    case mapreduce::AggregatorKind::kSum: return Aggregator::kSum;
    case mapreduce::AggregatorKind::kCount: return Aggregator::kCount;
    case mapreduce::AggregatorKind::kMin: return Aggregator::kMin;
    case mapreduce::AggregatorKind::kMax: return Aggregator::kMax;
    case mapreduce::AggregatorKind::kTopK: return Aggregator::kTopK;
    case mapreduce::AggregatorKind::kHll: return Aggregator::kHll;
  }
  return Aggregator::kNone;
}

Order OrderOf(const Recipe& recipe) {
  switch (recipe.order) {
    case Recipe::Order::kNone: return Order::kNone;
    case Recipe::Order::kWithinPartition: return Order::kWithinPartition;
    case Recipe::Order::kTotal: return Order::kTotal;
  }
  return Order::kNone;
}

// What the code takes; nothing: that can't be told here, and it is given everything.
std::optional<std::vector<ParameterInfo>> KnownTo(const Code& code, Role role) {
  if (code.kind == CodeKind::kPipe) {
    return std::vector<ParameterInfo>{{"keys", "false", "true: KEY TAB precedes each value"},
                                      {"exit-code-max", "0", "the highest exit code of a success"}};
  }
  if (code.kind != CodeKind::kBuiltin || role == Role::kPartition) return std::nullopt;
  auto found = mapreduce::FindFunction(
      role == Role::kMap ? mapreduce::Role::kMap : mapreduce::Role::kReduce, code.text);
  // That there is no such function is for Validate to say.
  if (!found.ok()) return std::nullopt;
  return found->parameters;
}

bool Has(const std::vector<ParameterInfo>& known, std::string_view name) {
  return std::any_of(known.begin(), known.end(),
                     [name](const ParameterInfo& it) { return name == it.name; });
}

template <class Spec>
auto CodesOf(Spec* spec) {
  return std::array{std::pair(&spec->map, Role::kMap), std::pair(&spec->combine, Role::kCombine),
                    std::pair(&spec->reduce, Role::kReduce),
                    std::pair(&spec->partition, Role::kPartition)};
}

}  // namespace

absl::StatusOr<Recipe> FindRecipe(std::string_view name) {
  std::string names;
  for (const Recipe& recipe : mapreduce::Recipes()) {
    if (WithoutDashes(recipe.name) == WithoutDashes(name)) return recipe;
    absl::StrAppend(&names, names.empty() ? "" : ", ", recipe.name);
  }
  return absl::InvalidArgumentError(
      absl::StrCat("recipe: there is no job template ", Printable(name), "; available: ", names));
}

void ApplyRecipe(const Recipe& recipe, const Given& given, JobSpec* spec) {
  if (spec->name.empty()) spec->name = recipe.name;
  GiveFunction(recipe.map, &spec->map);
  GiveFunction(recipe.reduce, &spec->reduce);
  if (!given.aggregator && !spec->combine) {
    spec->aggregator = AggregatorOf(recipe);
    if (recipe.aggregator && spec->top == 0) spec->top = recipe.aggregator->top;
  }
  if (spec->aggregator == Aggregator::kNone) GiveFunction(recipe.combine, &spec->combine);
  if (!given.order) spec->order = OrderOf(recipe);
}

std::vector<ParameterInfo> ParametersOf(const JobSpec& spec) {
  std::vector<ParameterInfo> all;
  for (const auto& [code, role] : CodesOf(&spec)) {
    auto known = KnownTo(*code, role);
    if (!known) continue;
    for (const ParameterInfo& parameter : *known) {
      if (!Has(all, parameter.name)) all.push_back(parameter);
    }
  }
  return all;
}

absl::Status GiveParameters(const mapreduce::Parameters& parameters, JobSpec* spec) {
  for (const auto& [name, value] : parameters) {
    bool taken = false;
    for (const auto& [code, role] : CodesOf(spec)) {
      if (!*code) continue;
      auto known = KnownTo(*code, role);
      if (known && !Has(*known, name)) continue;
      code->parameters.emplace(name, value);
      taken = true;
    }
    if (taken) continue;
    std::string names;
    for (const ParameterInfo& parameter : ParametersOf(*spec)) {
      absl::StrAppend(&names, names.empty() ? "" : ", ", parameter.name);
    }
    return absl::InvalidArgumentError(
        absl::StrCat("parameters: none of the job's functions accepts ", Printable(name),
                     "; available: ", names.empty() ? "none" : names));
  }
  return absl::OkStatus();
}

absl::Status GiveJoinPrefixes(JobSpec* spec) {
  if (!Joins(*spec) || spec->inputs.size() != std::size(kJoinPrefixes)) return absl::OkStatus();
  for (size_t i = 0; i < spec->inputs.size(); ++i) {
    const KeyRange& input = spec->inputs[i];
    if (!IsPrefix(input) || spec->map.parameters.count(kJoinPrefixes[i]) > 0) continue;
    if (!IsUtf8(input.start)) {
      return absl::InvalidArgumentError(absl::StrCat(
          "inputs[", i, "].prefix is ", Printable(input.start),
          ", which is not valid UTF-8: function join-sides cannot join the rows of such a prefix"));
    }
    spec->map.parameters[kJoinPrefixes[i]] = input.start;
  }
  return absl::OkStatus();
}

bool IsJoinPrefix(const JobSpec& spec, std::string_view parameter) {
  return Joins(spec) && std::find(std::begin(kJoinPrefixes), std::end(kJoinPrefixes), parameter) !=
                            std::end(kJoinPrefixes);
}

absl::Status CheckNumbers(const JobSpec& spec) {
  auto numbers = spec.map.parameters.find("numbers");
  bool sorts = spec.map.kind == CodeKind::kBuiltin && spec.map.text == "invert" &&
               numbers != spec.map.parameters.end() && numbers->second == "true";
  if (!sorts || !spec.output.IsKeys()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "parameters: numbers is true, but output.kind is REPLACE or MERGE: stored keys are sorted by "
      "their bytes");
}

absl::Status CheckDistinctValue(const JobSpec& spec) {
  auto value = spec.map.parameters.find("value");
  bool constant = spec.map.kind == CodeKind::kBuiltin && spec.map.text == "fields" &&
                  (value == spec.map.parameters.end() || value->second.empty());
  if (!constant || spec.aggregator != Aggregator::kHll) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "parameters: value is missing: it names the field whose distinct values are counted");
}

bool IsPrefix(const KeyRange& range) { return range.end == PrefixEnd(range.start); }

}  // namespace kvd::jobs
