// Specs of jobs from files and from the command line.
#include "client/kvctl/text/job_spec.h"

#include "absl/strings/match.h"
#include "client/kvctl/text/message_json.h"
#include "gtest/gtest.h"

namespace kvd::kvctl {
namespace {

absl::StatusOr<std::string> Script(const std::string& path) {
  if (path != "map.lua") return absl::InvalidArgumentError(path + " can't be read");
  return "function map() end";
}

absl::StatusOr<std::string> Plain(const std::string& text) { return text; }

std::string ErrorOf(const std::string& text) {
  absl::Status status = ParseSpec(text, Script).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << text;
  return std::string(status.message());
}

TEST(JobSpecText, TheSameInBothForms) {
  auto text = ParseSpec(R"(
      name: "words"
      inputs { prefix: "books/" } inputs { range { start: "a" end: "\377" } }
      map { lua: "@map.lua" parameters { key: "a" value: "b" } }
      aggregator: SUM limits { memory_bytes: 67108864 })",
                        Script);
  ASSERT_TRUE(text.ok()) << text.status();
  auto json = ParseSpec(R"( {
      "name": "words",
      "inputs": [{"prefix": "books/"}, {"range": {"start": "a", "end_base64": "/w=="}}],
      "map": {"lua": "@map.lua", "parameters": {"a": "b"}},
      "aggregator": "SUM", "limits": {"memory_bytes": 67108864}})",
                        Script);
  ASSERT_TRUE(json.ok()) << json.status();
  EXPECT_EQ(text->DebugString(), json->DebugString());
  EXPECT_EQ(text->map().lua(), "function map() end");
  EXPECT_FALSE(text->has_reduce());
}

TEST(JobSpecText, ErrorsSayWhere) {
  EXPECT_TRUE(absl::StrContains(ErrorOf("name: \"a\"\nmapp {}"), "line 2, column 6: "))
      << ErrorOf("name: \"a\"\nmapp {}");
  std::string error = ErrorOf(R"({"inputs": [{"prefix": "a"}, {"prefx": "a"}]})");
  EXPECT_EQ(error, "inputs[1].prefx is not a known field; available: prefix, range");
  EXPECT_EQ(ErrorOf(R"({"timestamp": 465435345345345345})"),
            "timestamp is too large for a number in JSON: put it in quotes");
  EXPECT_EQ(ErrorOf("map { lua: '@other.lua' }"), "other.lua can't be read");
  EXPECT_FALSE(ErrorOf("{\"name\": ").empty());
}

// What job show -o json tells can be submitted again.
TEST(JobSpecText, JsonComesBack) {
  auto spec = ParseSpec(R"(
      name: "\"quoted\"\n" inputs { prefix: "\377" } output { kind: REPLACE prefix: "o/" }
      timestamp: 465435345345345345 map { builtin: "grep" parameters { key: "p" value: "\\d" } })",
                        Script);
  ASSERT_TRUE(spec.ok()) << spec.status();
  std::string json = ToPlainJson(*spec);
  EXPECT_TRUE(absl::StrContains(json, R"("prefix": "o/")")) << json;
  EXPECT_TRUE(absl::StrContains(json, R"("prefix_base64": "/w==")")) << json;
  EXPECT_TRUE(absl::StrContains(json, R"("timestamp": "465435345345345345")")) << json;
  auto again = ParseSpec(json, Script);
  ASSERT_TRUE(again.ok()) << again.status() << json;
  EXPECT_EQ(again->DebugString(), spec->DebugString());
}

TEST(JobFlags, Inputs) {
  EXPECT_EQ(ParseInput("prefix:books/", Plain)->prefix(), "books/");
  EXPECT_TRUE(ParseInput("prefix:", Plain)->has_prefix());
  auto range = ParseInput("range:a..b.c", Plain);
  EXPECT_EQ(range->range().start(), "a");
  EXPECT_EQ(range->range().end(), "b.c");
  EXPECT_FALSE(ParseInput("range:a..b..c", Plain).ok()) << "either may have the dots";
  EXPECT_TRUE(ParseInput("range:a..", Plain)->range().end().empty());
  EXPECT_EQ(ParseInput("books/", Plain).status().message(),
            "--input books/: it must be one of: prefix:P, range:START..END");
  EXPECT_FALSE(ParseInput("range:a", Plain).ok());
}

TEST(JobFlags, Outputs) {
  EXPECT_EQ(ParseOutput("prefix:o/", false, Plain)->kind(), v1::JobOutput::REPLACE);
  EXPECT_EQ(ParseOutput("prefix:o/", true, Plain)->kind(), v1::JobOutput::MERGE);
  EXPECT_EQ(ParseOutput("csv", false, Plain)->kind(), v1::JobOutput::CSV);
  EXPECT_EQ(ParseOutput("csv", true, Plain).status().message(), "--merge needs --output prefix:P");
  EXPECT_FALSE(ParseOutput("o/", false, Plain).ok());
}

TEST(JobFlags, Code) {
  v1::Code code;
  (*code.mutable_parameters())["a"] = "b";
  ASSERT_TRUE(ParseCode("lua:map.lua", Script, &code).ok());
  EXPECT_EQ(code.lua(), "function map() end");
  ASSERT_TRUE(ParseCode("builtin:words", Script, &code).ok());
  EXPECT_EQ(code.builtin(), "words");
  EXPECT_EQ(code.parameters().size(), 1u);
  EXPECT_FALSE(ParseCode("words", Script, &code).ok());
  EXPECT_EQ(ParseCode("lua:x", Script, &code).message(), "x can't be read");
}

TEST(JobFlags, Parameters) {
  v1::JobSpec spec;
  EXPECT_TRUE(ParseParameter("pattern=a=b", &spec).ok());
  EXPECT_EQ(spec.parameters().at("pattern"), "a=b");
  EXPECT_EQ(ParseParameter("pattern", &spec).message(), "-p pattern is not NAME=VALUE");
  // As kvctl job show has them.
  auto& own = *spec.mutable_map()->mutable_parameters();
  own["month"] = "4";
  own["year"] = "2020";
  EXPECT_TRUE(ParseParameter("month=5", &spec).ok());
  EXPECT_EQ(spec.parameters().at("month"), "5");
  EXPECT_EQ(own.count("month"), 0u);
  EXPECT_EQ(own.at("year"), "2020");
  EXPECT_FALSE(spec.has_reduce());
}

TEST(JobFlags, AJobHasAName) {
  v1::JobSpec spec;
  spec.mutable_map()->set_lua("x");
  EXPECT_EQ(DefaultName(spec, "scripts/log_hours.lua"), "log_hours");
  EXPECT_EQ(DefaultName(spec, ""), "script");
  spec.mutable_map()->set_builtin("words");
  EXPECT_EQ(DefaultName(spec, ""), "words");
}

}  // namespace
}  // namespace kvd::kvctl
