#include "client/kvctl/text/time_argument.h"

#include <random>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/types/timestamp_text.h"

namespace kvd::kvctl {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

TimeContext At(const char* now, absl::TimeZone zone = absl::FixedTimeZone(2 * 3600)) {
  TimeContext context{.zone = zone};
  EXPECT_TRUE(absl::ParseTime(absl::RFC3339_full, now, &context.now, nullptr));
  return context;
}

// The time in UTC, or the error.
std::string Parsed(const std::string& text,
                   const TimeContext& context = At("2026-03-01T14:30:00+02:00")) {
  auto parsed = ParseTimeArgument("--at", text, context);
  return parsed.ok() ? TimeText(parsed->timestamp) : std::string(parsed.status().message());
}

TEST(TimeArgument, ATimestampIsTakenExactly) {
  for (const char* text : {"464624163225600007", " \"464624163225600007\"\r\n",
                           "0464624163225600007", "+464624163225600007", "0x672ad36fb200007"}) {
    auto parsed = ParseTimeArgument("--at", text, {});
    ASSERT_TRUE(parsed.ok()) << parsed.status();
    EXPECT_EQ(parsed->timestamp.value(), 464624163225600007u) << text;
    EXPECT_TRUE(parsed->exact);
  }
}

TEST(TimeArgument, ATimeIncludesAllWritesOfItsMillisecond) {
  Timestamp last =
      ParseTimeArgument("--at", "2026-03-01T12:00:00.005Z", At("2026-03-01T12:00:00Z"))->timestamp;
  EXPECT_EQ(TimeText(last), "2026-03-01T12:00:00.005Z");
  EXPECT_EQ(TimeText(Timestamp(last.value() + 1)), "2026-03-01T12:00:00.006Z");
}

TEST(TimeArgument, AcceptsTheUsualSpellingsOfATime) {
  for (const char* text :
       {"2026-03-01T12:00:00Z", "2026-03-01t12:00:00z", "2026-03-01T12:00Z",
        "2026-03-01T14:00:00+02:00", "2026-03-01 14:00:00+02:00", "2026-03-01 14:00:00 +0200",
        "2026-03-01 14:00+02", "2026-03-01T12:00:00.000999Z", "14:00", "14:00:00", "14:00:00.000"})
    EXPECT_EQ(Parsed(text), "2026-03-01T12:00:00.000Z") << text;
  EXPECT_EQ(Parsed("9:05"), "2026-03-01T07:05:00.000Z");
}

TEST(TimeArgument, ADurationCountsBackFromNow) {
  for (const char* text : {"90m", "1h30m", "1.5h", "5400s", "-90m", "90m ago", "0d90m"})
    EXPECT_EQ(Parsed(text), "2026-03-01T11:00:00.000Z") << text;
  EXPECT_EQ(Parsed("1d12h"), "2026-02-28T00:30:00.000Z");
  EXPECT_EQ(Parsed("1.5d"), "2026-02-28T00:30:00.000Z");
  EXPECT_EQ(Parsed("250ms"), "2026-03-01T12:29:59.750Z");
  EXPECT_EQ(Parsed("now"), "2026-03-01T12:30:00.000Z");
}

TEST(TimeArgument, ATimeMustHavePassed) {
  EXPECT_THAT(Parsed("2026-03-01T14:00:00Z"),
              HasSubstr("is in the future: the time is 2026-03-01T14:30:00+02:00"));
  EXPECT_EQ(Parsed("23:58", At("2026-03-01T00:02:00+02:00")), "2026-02-28T21:58:00.000Z");
  EXPECT_EQ(Parsed("00:01", At("2026-03-01T23:00:00+02:00")), "2026-02-28T22:01:00.000Z");
  EXPECT_THAT(Parsed("14:31"), HasSubstr("is in the future: the local time is 14:30:00"));
}

TEST(TimeArgument, ATimeOfDayIsRefusedWhereTheClocksChanged) {
  absl::TimeZone zone;
  ASSERT_TRUE(absl::LoadTimeZone("Europe/Berlin", &zone));
  EXPECT_THAT(Parsed("02:30", At("2026-10-25T05:00:00+01:00", zone)), HasSubstr("ambiguous"));
  EXPECT_THAT(Parsed("02:30", At("2026-03-29T05:00:00+02:00", zone)), HasSubstr("ambiguous"));
  EXPECT_EQ(Parsed("01:30", At("2026-10-25T05:00:00+01:00", zone)), "2026-10-24T23:30:00.000Z");
}

TEST(TimeArgument, AnErrorNamesTheOptionTheValueAndTheRemedy) {
  EXPECT_THAT(Parsed("300"),
              StartsWith("--at 300 is not a kvd timestamp; a duration needs a unit"));
  for (const char* unix_time : {"1772368200", "1772368200000", "1772368200000000"})
    EXPECT_THAT(Parsed(unix_time), HasSubstr("instead of a Unix time"));
  EXPECT_THAT(Parsed("2026-03-01 14:00"),
              HasSubstr("append Z for UTC, or an offset such as +02:00"));
  EXPECT_THAT(Parsed(" "), HasSubstr("--at needs a timestamp"));
  for (const char* text : {"1969-12-31T23:59:59Z", "4200-01-01T00:00:00Z", "99999d"})
    EXPECT_THAT(Parsed(text), HasSubstr("out of range")) << text;
  for (const char* text : {"yesterday", "5M", "5 m", "5min", "d", "1h2d", "1d5", "1d-5m", "+5m",
                           "-5", "inf", "infinite-past", "2026-02-30T00:00:00Z", "2026-03-01",
                           "25:00", "14:00Z", "2:00pm", "18446744073709551616"})
    EXPECT_THAT(Parsed(text), HasSubstr("is not a timestamp, a time such as")) << text;
}

TEST(TimeArgument, SmallNumbersPassWhereTheyHaveAMeaning) {
  for (uint64_t number : {0u, 1u}) {
    auto parsed = ParseTimeArgument("--after", std::to_string(number), {.small_numbers = true});
    EXPECT_EQ(parsed.value().timestamp.value(), number);
  }
}

TEST(TimeArgument, RandomTextIsParsedOrRefused) {
  const std::vector<std::string> pieces = {"0",    "1",  "59", "2026", "99999999999999999999",
                                           "-",    ":",  ".",  "T",    "Z",
                                           " ",    "d",  "h",  "m",    "s",
                                           "+",    "\"", "\n", "\xff", std::string(1, '\0'),
                                           " ago", "0x"};
  TimeContext context = At("2026-03-01T14:30:00+02:00");
  std::mt19937 random(1);
  int accepted = 0;
  for (int i = 0; i < 50'000; ++i) {
    std::string text;
    for (auto count = random() % 8; count > 0; --count) text += pieces[random() % pieces.size()];
    auto parsed = ParseTimeArgument("--at", text, context);
    if (!parsed.ok()) {
      ASSERT_THAT(std::string(parsed.status().message()), StartsWith("--at "));
      ASSERT_EQ(parsed.status().message().find('\n'), std::string::npos);
    } else if (!parsed->exact) {
      ++accepted;
      ASSERT_EQ(Parsed(TimeText(parsed->timestamp)), TimeText(parsed->timestamp)) << text;
    }
  }
  EXPECT_GT(accepted, 100);
}

}  // namespace
}  // namespace kvd::kvctl
