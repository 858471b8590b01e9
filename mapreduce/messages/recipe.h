// What a recipe and the parameters of a job make of its spec. Pure functions.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/functions/parsing/parameters.h"
#include "mapreduce/functions/recipes.h"

namespace kvd::jobs {

// Dashes do not matter: wordcount is word-count. INVALID_ARGUMENT naming those that there are.
absl::StatusOr<mapreduce::Recipe> FindRecipe(std::string_view name);

// What was said of a job itself; nothing: the recipe's.
struct Given {
  std::optional<Aggregator> aggregator;
  std::optional<Order> order;
};

// Adds what the spec lacks: functions, aggregator, order, name. A combine function and an
// aggregator exclude each other, so the recipe gives neither beside one that the spec has itself.
void ApplyRecipe(const mapreduce::Recipe& recipe, const Given& given, JobSpec* spec);

// Gives each parameter to all code that may know it: built-in functions by what they take, scripts
// and worker programs in any case. What a function was given by itself stays. INVALID_ARGUMENT for
// one that nobody takes, naming those that there are.
absl::Status GiveParameters(const mapreduce::Parameters& parameters, JobSpec* spec);

// The prefixes that a join is of, from its two inputs, unless they are given.
absl::Status GiveJoinPrefixes(JobSpec* spec);
// Whether that gives this parameter.
bool IsJoinPrefix(const JobSpec& spec, std::string_view parameter);

// INVALID_ARGUMENT if values are to be sorted as numbers, and then written to keys, which are
// sorted by their bytes.
absl::Status CheckNumbers(const JobSpec& spec);
// INVALID_ARGUMENT if the job would count the distinct values of a constant.
absl::Status CheckDistinctValue(const JobSpec& spec);

// What the built-in functions of the spec take, each name once.
std::vector<mapreduce::ParameterInfo> ParametersOf(const JobSpec& spec);

// Whether the range is all keys that begin with its start.
bool IsPrefix(const KeyRange& range);

}  // namespace kvd::jobs
