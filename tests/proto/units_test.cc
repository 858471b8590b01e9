#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "proto/foundation/units/duration.h"
#include "proto/foundation/units/size.h"

namespace kvd::units {
namespace {

struct UnitCase {
  std::string text;
  std::string expected;  // the value, or the error after `--x "TEXT" is `
};

void ExpectCase(const UnitCase& one, const absl::Status& status, const std::string& value) {
  if (status.ok()) {
    EXPECT_EQ(value, one.expected) << one.text;
  } else {
    EXPECT_EQ(status,
              absl::InvalidArgumentError(absl::StrCat("--x \"", one.text, "\" is ", one.expected)));
  }
}

void ExpectBytes(decltype(ParseSize)* parse, std::initializer_list<UnitCase> cases) {
  for (const UnitCase& one : cases) {
    absl::StatusOr<uint64_t> bytes = parse("--x", one.text);
    ExpectCase(one, bytes.status(), absl::StrCat(bytes.value_or(0)));
  }
}

void ExpectDurations(const DurationRule& rule, std::initializer_list<UnitCase> cases) {
  for (const UnitCase& one : cases) {
    absl::StatusOr<absl::Duration> parsed = ParseDuration("--x", one.text, rule);
    ExpectCase(one, parsed.status(), absl::FormatDuration(parsed.value_or(absl::ZeroDuration())));
  }
}

TEST(Units, SizesAndRatesHaveTheSameUnits) {
  for (auto* parse : {ParseSize, ParseRate}) {
    ExpectBytes(parse, {{"50", "50"},
                        {"50B", "50"},
                        {"2k", "2000"},
                        {"2KB", "2000"},
                        {"2Ki", "2048"},
                        {"2kib", "2048"},
                        {" 32 MiB", "33554432"},
                        {"+5MB", "5000000"},
                        {"1.5GB", "1500000000"},
                        {".5TiB", "549755813888"},
                        {"1PB", "1000000000000000"},
                        {"1EiB", "1152921504606846976"},
                        {"1.5B", "2"},
                        {"9007199254740993B", "9007199254740993"},
                        {"0.5B", "less than one byte"},
                        {"0.0000001MB", "less than one byte"}});
    EXPECT_FALSE(parse("--x", "0." + std::string(400, '0') + "1GB").ok());
  }
}

TEST(Units, Sizes) {
  const std::string too_large = "above the maximum of 9223372036854775807 bytes";
  ExpectBytes(ParseSize, {{"0", "0"},
                          {"0.0GB", "0"},
                          {"010MB", "10000000"},
                          {"9223372036854775807", "9223372036854775807"},
                          {"9223372036854775808", too_large},
                          {"8EiB", too_large},
                          {"8.0EiB", too_large},
                          {"99999999999999999999999GB", too_large}});
  for (const char* text : {"", "MB", "-1", "-1MB", "nan", "nan MB", "inf", "1e3", "1.2.3MB", "1XB",
                           "1iB", "1BB", "1 0MB", "1MB/s", "unlimited"})
    ExpectBytes(ParseSize, {{text, "not a size such as 500MiB or 1.5GB, or 0"}});
}

TEST(Units, Rates) {
  const std::string too_large = "above the maximum of 18446744073709551615 bytes";
  ExpectBytes(ParseRate, {{"Unlimited", "0"},
                          {"5MB/s", "5000000"},
                          {"010MB", "10000000"},
                          {"0x10MB", "16000000"},
                          {"MB", "1000000"},
                          {"15EiB", "17293822569102704640"},
                          {"16EiB", too_large},
                          {"18446744073709551616B", too_large}});
  for (const char* text : {"", "/s", "0", "0MB", "-1B", "nan", "inf MB", "fast", "5MB/h"})
    ExpectBytes(ParseRate,
                {{text, "not a size per second, such as 32MiB or 1.5GB, or the word unlimited"}});
}

TEST(Units, Durations) {
  ExpectDurations({.max = absl::Hours(24 * 365)},
                  {{"90s", "1m30s"},
                   {"1h30m", "1h30m"},
                   {"1500ms", "1.5s"},
                   {"+30m", "30m"},
                   {".5h", "30m"},
                   {"1d", "24h"},
                   {"1.5d", "36h"},
                   {"1d12h", "36h"},
                   {"365d", "8760h"},
                   {"365d1s", "above the maximum of 365d"},
                   {"9000000000000000000d", "above the maximum of 365d"},
                   {"0s", "below the minimum of 1s"},
                   {"0.01ns", "below the minimum of 1s"}});
  for (const char* text :
       {"", "30", "0", "d", "-1s", "-1d", "1d-1h", "1h1d", "1d5", "inf", "1dinf", "nan", "1w"})
    ExpectDurations({}, {{text, "not a duration such as 30s, 5m, 1h30m or 14d"}});
  EXPECT_FALSE(ParseDuration("--x", "9000000000000000000d", {}).ok());
}

TEST(Units, APlainNumberHasTheUnitOfItsOption) {
  ExpectDurations({.default_unit = absl::Hours(1)}, {{"2", "2h"}, {"010", "10h"}, {"2m", "2m"}});
  ExpectDurations(
      {.min = absl::Milliseconds(200), .max = absl::Hours(1), .default_unit = absl::Seconds(1)},
      {{"0.2", "200ms"},
       {"3600", "1h"},
       {"1e1", "10s"},
       {"0x1d", "29s"},
       {" \"30\"", "30s"},
       {"0.19", "below the minimum of 200ms"},
       {"-1", "below the minimum of 200ms"},
       {"1e300", "above the maximum of 1h"},
       {"nan", "not a duration such as 30s, 5m, 1h30m or 14d"}});
}

TEST(Units, WholeSecondsAndTheWordForZero) {
  ExpectDurations({.whole_seconds = true, .zero_word = "never"},
                  {{"Never", "0"},
                   {"2000ms", "2s"},
                   {"1.5s", "not a whole number of seconds; the word never is also accepted"},
                   {"0s", "below the minimum of 1s; the word never is also accepted"}});
}

}  // namespace
}  // namespace kvd::units
