// Specs of jobs from messages: what recipes give, where parameters go, what is told to be wrong.
#include <google/protobuf/text_format.h>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "mapreduce/functions/parsing/parameters.h"
#include "mapreduce/functions/recipes.h"
#include "mapreduce/messages/messages.h"

namespace kvd::jobs {
namespace {

using mapreduce::Parameters;

v1::JobSpec Parse(const std::string& text) {
  v1::JobSpec message;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

JobSpec SpecOf(const std::string& text) {
  auto spec = FromMessage(Parse(text));
  EXPECT_TRUE(spec.ok()) << spec.status();
  return spec.value_or(JobSpec());
}

std::string ErrorOf(const std::string& text) {
  absl::Status status = FromMessage(Parse(text)).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << text;
  return std::string(status.message());
}

Code Builtin(const char* name, Parameters parameters = {}) {
  return {CodeKind::kBuiltin, name, std::move(parameters)};
}

TEST(JobSpecMessage, ARecipeGivesWhatIsNotGiven) {
  JobSpec spec = SpecOf("recipe: 'wordcount' inputs {prefix: 'books/'}");
  EXPECT_EQ(spec.name, "word-count");
  EXPECT_EQ(spec.map, Builtin("words"));
  EXPECT_EQ(spec.aggregator, Aggregator::kSum);
  EXPECT_EQ(spec.order, Order::kWithinPartition);
  EXPECT_EQ(spec.inputs, (std::vector<KeyRange>{{"books/", "books0"}}));
  EXPECT_EQ(spec.output.kind, OutputKind::kInline);
  EXPECT_TRUE(Validate(spec, Settings()).ok());
}

TEST(JobSpecMessage, WhatItMayReplaceAndLack) {
  JobSpec spec = SpecOf("recipe: 'copy' allow_empty: true output {kind: REPLACE prefix: 'o/'}");
  EXPECT_TRUE(spec.allow_empty);
  EXPECT_FALSE(spec.output.replace_all);
  spec.output.replace_all = true;
  EXPECT_EQ(FromMessage(ToMessage(spec)).value(), spec);
  EXPECT_EQ(ErrorOf("recipe: 'copy' output {kind: MERGE prefix: 'o/' replace_all: true}"),
            "output.replace_all is given, but output.kind is not REPLACE");
}

TEST(JobSpecMessage, NumbersAreNotSortedInKeys) {
  const char* recipe = "recipe: 'sort-by-value' parameters {key: 'numbers' value: 'true'} ";
  EXPECT_EQ(SpecOf(recipe).map.parameters["numbers"], "true");
  EXPECT_TRUE(
      absl::StrContains(ErrorOf(absl::StrCat(recipe, "output {kind: REPLACE prefix: 'o/'}")),
                        "sorted by their bytes"));
}

TEST(JobSpecMessage, WhatIsGivenGoesFirst) {
  JobSpec spec = SpecOf(
      "recipe: 'word-count' name: 'mine' map {lua: 'x'} aggregator: TOPK top: 3 order: NO_ORDER");
  EXPECT_EQ(spec.name, "mine");
  EXPECT_EQ(spec.map, (Code{CodeKind::kLua, "x", {}}));
  EXPECT_EQ(spec.aggregator, Aggregator::kTopK);
  EXPECT_EQ(spec.top, 3u);
  EXPECT_EQ(spec.order, Order::kNone);
  EXPECT_EQ(SpecOf("recipe: 'word-count' aggregator: NO_AGGREGATOR").aggregator, Aggregator::kNone);
}

// One excludes the other, and a recipe must not make a wrong spec of a right one.
TEST(JobSpecMessage, ACombineFunctionOrAnAggregator) {
  JobSpec index = SpecOf("recipe: 'inverted-index' aggregator: COUNT");
  EXPECT_FALSE(index.combine);
  EXPECT_TRUE(SpecOf("recipe: 'inverted-index'").combine);
  JobSpec words = SpecOf("recipe: 'word-count' combine {lua: 'x'}");
  EXPECT_EQ(words.aggregator, Aggregator::kNone);
}

TEST(JobSpecMessage, ParametersGoToWhoeverKnowsThem) {
  JobSpec spec = SpecOf(R"(
      recipe: 'inverted-index'
      parameters {key: 'lower' value: 'true'} parameters {key: 'limit' value: '5'})");
  EXPECT_EQ(spec.map.parameters, (Parameters{{"lower", "true"}}));
  EXPECT_EQ(spec.combine.parameters, Parameters());
  EXPECT_EQ(spec.reduce.parameters, (Parameters{{"limit", "5"}}));
}

TEST(JobSpecMessage, ScriptsAreGivenAllParameters) {
  JobSpec spec = SpecOf(R"(
      map {lua: 'x' parameters {key: 'a' value: 'own'}} reduce {builtin: 'unique'}
      parameters {key: 'a' value: '1'} parameters {key: 'limit' value: '2'})");
  EXPECT_EQ(spec.map.parameters, (Parameters{{"a", "own"}, {"limit", "2"}}));
  EXPECT_EQ(spec.reduce.parameters, (Parameters{{"limit", "2"}}));
}

TEST(JobSpecMessage, ParametersOfARecipesOwnFunction) {
  JobSpec spec = SpecOf("recipe: 'grep' map {parameters {key: 'pattern' value: 'x'}}");
  EXPECT_EQ(spec.map, Builtin("grep", {{"pattern", "x"}}));
  EXPECT_EQ(ErrorOf("map {parameters {key: 'pattern' value: 'x'}}"),
            "map has parameters, but neither builtin, lua nor native");
}

TEST(JobSpecMessage, AJoinIsOfItsInputs) {
  JobSpec spec = SpecOf("recipe: 'join' inputs {prefix: 'users/'} inputs {prefix: 'orders/'}");
  EXPECT_EQ(spec.map.parameters, (Parameters{{"left", "users/"}, {"right", "orders/"}}));
  spec = SpecOf(R"(recipe: 'join' inputs {prefix: 'users/'} inputs {prefix: 'orders/'}
                   parameters {key: 'left' value: 'users/eu/'})");
  EXPECT_EQ(spec.map.parameters["left"], "users/eu/");
  std::string error = ErrorOf("recipe: 'join' inputs {prefix: 'a'} inputs {prefix: '\\377b'}");
  EXPECT_EQ(error.find("inputs[1].prefix is \"\\xffb\", which is not valid UTF-8"), 0u) << error;
}

TEST(JobSpecMessage, ErrorsSayWhatThereIs) {
  EXPECT_EQ(ErrorOf("recipe: 'words'"),
            "recipe: there is no job template \"words\"; available: copy, count-distinct, grep, "
            "group-by, "
            "inverted-index, join, join-tables, query, sample, sizes, sort-by-value, word-count");
  EXPECT_EQ(ErrorOf("recipe: 'count-distinct' parameters {key: 'key' value: '1'}"),
            "parameters: value is missing: it names the field whose distinct values are counted");
  EXPECT_EQ(ErrorOf("recipe: 'grep' parameters {key: 'patern' value: 'x'}"),
            "parameters: none of the job's functions accepts \"patern\"; available: pattern, emit, "
            "ignore-case, invert, format");
  EXPECT_EQ(ErrorOf("inputs {prefix: 'a'} inputs {}"), "inputs[1] has neither prefix nor range");
  v1::JobSpec message;
  message.set_aggregator(static_cast<v1::JobSpec::Aggregator>(99));
  EXPECT_EQ(FromMessage(message).status().message(),
            "aggregator is 99, which this version does not support");
}

TEST(JobSpecMessage, ASpecComesBackAsItWas) {
  JobSpec spec;
  spec.name = "all of it";
  spec.inputs = {{"a", "b"}, {"c", "cc"}, {"\xff", ""}, {"d", "d"}};
  spec.timestamp = Timestamp(7);
  spec.map = {CodeKind::kLua, "function map() end", {{"a", "b"}}};
  spec.combine = Builtin("distinct");
  spec.reduce = {CodeKind::kNative, "words", {}};
  spec.partition = {CodeKind::kLua, "p", {}};
  spec.order = Order::kWithinPartition;
  spec.reducers = 3;
  spec.output = {OutputKind::kMerge, "out/"};
  spec.limits = {1, 2, 3, 4, 5, 6, 7, 8};
  spec.priority = 9;
  spec.slice_bytes = 10;
  auto again = FromMessage(ToMessage(spec));
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ(*again, spec);
  EXPECT_EQ(ToMessage(spec).inputs(0).prefix(), "a");
  EXPECT_EQ(ToMessage(spec).inputs(1).range().end(), "cc");
}

TEST(JobSpecMessage, EveryRecipeIsAWholeJob) {
  for (const mapreduce::Recipe& recipe : mapreduce::Recipes()) {
    v1::JobSpec message = Parse("inputs {prefix: 'a'} inputs {prefix: 'b'}");
    message.set_recipe(recipe.name);
    if (message.recipe() == "count-distinct") (*message.mutable_parameters())["value"] = "2";
    auto spec = FromMessage(message);
    ASSERT_TRUE(spec.ok()) << spec.status();
    absl::Status valid = Validate(*spec, Settings());
    EXPECT_TRUE(valid.ok()) << recipe.name << ": " << valid;
    EXPECT_EQ(*FromMessage(ToMessage(*spec)), *spec) << recipe.name;
  }
}

}  // namespace
}  // namespace kvd::jobs
