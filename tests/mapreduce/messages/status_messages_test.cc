// What is told of jobs, functions and settings.
#include <algorithm>

#include "gtest/gtest.h"
#include "mapreduce/messages/messages.h"

namespace kvd::jobs {
namespace {

JobStatus Running() {
  JobStatus status;
  status.id = JobId(7);
  JobSpec spec;
  spec.name = "n";
  spec.map = {CodeKind::kLua, "source", {{"a", "b"}}};
  status.spec = std::make_shared<JobSpec>(spec);
  status.job.state = JobState::kRunning;
  status.job.submitted = Timestamp(1);
  status.job.started = Timestamp(2);
  status.job.pin = Timestamp(3);
  status.job.counters = {{"bad \xff name", -4}};
  status.job.bad_count = 5;
  status.job.bad_records = {{"\xff", "no \xe4 text"}};
  status.job.output_records = 6;
  status.reason = "waits";
  status.phases = {{Phase::kMap, 10, 3, 2, {1, 1}, 1000, 300}};
  status.left_ms = 8;
  return status;
}

TEST(JobStatusMessage, AllThatIsKnown) {
  v1::JobStatus out = ToMessage(Running(), /*brief=*/false);
  EXPECT_EQ(out.job_id(), 7u);
  EXPECT_EQ(out.state(), v1::JobStatus::RUNNING);
  EXPECT_EQ(out.input_timestamp(), 3u);
  EXPECT_EQ(out.spec().map().lua(), "source");
  ASSERT_EQ(out.phases_size(), 1);
  EXPECT_EQ(out.phases(0).name(), v1::JobStatus::Phase::MAP);
  EXPECT_EQ(out.phases(0).bytes_done(), 300u);
  EXPECT_EQ(out.left_ms(), 8u);
  EXPECT_EQ(out.output_records(), 6u);
}

// Fields of text that are no UTF-8 can't be read by who gets them.
TEST(JobStatusMessage, WhatCodeSaysMayBeAnyBytes) {
  v1::JobStatus out = ToMessage(Running(), /*brief=*/false);
  EXPECT_EQ(out.counters().at("bad \\xff name"), -4);
  EXPECT_EQ(out.bad_records(0).key(), "\xff");
  EXPECT_EQ(out.bad_records(0).reason(), "no \\xe4 text");
  v1::JobStatus again;
  EXPECT_TRUE(again.ParseFromString(out.SerializeAsString()));
}

TEST(JobStatusMessage, AQueryIsNamedAndListedByTheStartOfItsText) {
  v1::JobSpec message;
  std::string text = "\n  SELECT\t'";
  for (int i = 0; i < 200; ++i) text += "\u00e9";
  message.mutable_query()->set_text(text + "', $1, $2");
  message.mutable_query()->add_parameters()->set_text("");
  message.mutable_query()->add_parameters();
  auto spec = FromMessage(message);
  ASSERT_TRUE(spec.ok()) << spec.status();
  EXPECT_EQ(spec->name, "SELECT '" + text.substr(11, 48) + "...");
  EXPECT_EQ(FromMessage(ToMessage(*spec)).value(), *spec);
  spec->graph = {.columns = {"n"}, .types = {"bigint"}};
  JobStatus status{.spec = std::make_shared<JobSpec>(*spec)};

  v1::JobStatus full = ToMessage(status, /*brief=*/false);
  EXPECT_EQ(full.spec().query().SerializeAsString(), message.query().SerializeAsString());
  EXPECT_EQ(full.output_columns(0), "n");
  EXPECT_EQ(full.output_types(0), "bigint");
  v1::Query brief = ToMessage(status, /*brief=*/true).spec().query();
  EXPECT_EQ(brief.text(), "SELECT '" + text.substr(11, 188) + "...");
  EXPECT_EQ(brief.parameters_size(), 0);

  // A recipe could add inputs that the permission check has not seen.
  message.set_recipe("join");
  EXPECT_EQ(FromMessage(message).status().message(),
            "recipe and parameters cannot be used with a query");
}

TEST(JobStatusMessage, InBriefWithoutWhatIsLong) {
  v1::JobStatus out = ToMessage(Running(), /*brief=*/true);
  EXPECT_EQ(out.spec().map().code_case(), v1::Code::kLua);
  EXPECT_EQ(out.spec().map().lua(), "");
  EXPECT_TRUE(out.spec().map().parameters().empty());
  EXPECT_TRUE(out.counters().empty());
  EXPECT_TRUE(out.bad_records().empty());
  EXPECT_EQ(out.bad_count(), 5u);
}

TEST(JobSettingsMessage, OnesThatWereSet) {
  Settings settings;
  settings.Set("jobs-at-once", 9);
  v1::ListJobSettingsResponse out = ToMessage(settings);
  ASSERT_EQ(out.settings_size(), static_cast<int>(kSettings.size()));
  EXPECT_EQ(out.settings(0).name(), "jobs-at-once");
  EXPECT_EQ(out.settings(0).value(), 9u);
  EXPECT_EQ(out.settings(0).initial(), 4u);
}

TEST(FunctionsMessage, RecipesSayWhatTheyStandForAndTake) {
  v1::ListFunctionsResponse out = FunctionsMessage();
  auto find = [&](const std::string& name) {
    return *std::find_if(out.recipes().begin(), out.recipes().end(),
                         [&](const auto& it) { return it.name() == name; });
  };
  auto grep = find("grep");
  EXPECT_EQ(grep.spec().map().builtin(), "grep");
  EXPECT_EQ(grep.parameters(0).name(), "pattern");
  EXPECT_TRUE(grep.parameters(0).required());
  auto join = find("join");
  EXPECT_EQ(join.parameters(0).name(), "left");
  EXPECT_FALSE(join.parameters(0).required());
  // By name.
  EXPECT_EQ(out.functions(0).name(), "distinct");
  EXPECT_EQ(out.functions(0).role(), "reduce");
}

}  // namespace
}  // namespace kvd::jobs
