// What kvctl prints and reads back: tables, command lines, records of exports.
#include "client/kvctl/text/cluster/cluster_text.h"
#include "client/kvctl/text/cluster/controller_text.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/transfer_record.h"
#include "client/kvctl/text/words.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/types/error.h"

namespace kvd::kvctl {
namespace {

using testing::HasSubstr;

TEST(KvctlText, ColumnsAreAlignedByWhatATerminalShows) {
  EXPECT_EQ(WidthOf("zoë"), 3u);
  EXPECT_EQ(WidthOf("日本"), 4u);
  EXPECT_EQ(WidthOf("e\xcc\x81"), 1u);  // e and a combining accent
  EXPECT_EQ(WidthOf("a\xff"), 2u);
  EXPECT_EQ(Table({{"KEY", "N"}, {"zoë", "1"}, {"日本", "2"}, {"bob", "3"}}),
            "KEY   N\n----  -\nzoë   1\n日本  2\nbob   3\n");
}

TEST(KvctlText, AStoreThatLimitsTheCallerIsNotDown) {
  EXPECT_TRUE(IsRefusal(WithReason(BusyError("any text", 1), ErrorReason::kRateLimited)));
  EXPECT_FALSE(IsRefusal(absl::UnavailableError("any text")));
}

TEST(KvctlText, AReplicaThatHasNeverRespondedHasNoDurationOfSilence) {
  v1::GroupStatus group;
  group.set_role(v1::GroupStatus::LEADER);
  v1::ReplicaStatus* replica = group.add_replicas();
  replica->set_store_id(2);
  replica->set_last_contact_ms(7'000);
  EXPECT_THAT(GroupText(group, /*json=*/false), HasSubstr("silent for 7 s\n"));
  replica->set_last_contact_ms(86'400'000);
  EXPECT_THAT(GroupText(group, /*json=*/false), HasSubstr("silent\n"));
}

TEST(KvctlText, WordsComeBack) {
  for (const std::vector<std::string>& words :
       {std::vector<std::string>{"export", "my file", ""}, {"it's", "\"", "\\", "$HOME", "a;b"}}) {
    std::vector<std::string> again;
    EXPECT_TRUE(SplitWords(JoinWords(words), &again));
    EXPECT_EQ(again, words);
  }
  EXPECT_EQ(JoinWords({"kvctl", "--connect", "127.0.0.1:7480,b:1", "a/b"}),
            "kvctl --connect 127.0.0.1:7480,b:1 a/b");
}

TEST(KvctlText, LargeNumbersAreTextToo) {
  EXPECT_EQ(JsonNumber("version", uint64_t{470'600'000'000'000'001}),
            "\"version\": 470600000000000001, \"version_text\": \"470600000000000001\"");
  EXPECT_EQ(JsonNumber("counter", int64_t{-5}), "\"counter\": -5, \"counter_text\": \"-5\"");
}

TEST(KvctlText, OperationsHaveTimes) {
  v1::ListOperationsResponse operations;
  auto* operation = operations.add_operations();
  operation->set_opened(uint64_t{1'893'456'000'000} << 18);
  operation->set_changed(uint64_t{1'893'456'005'000} << 18);
  EXPECT_THAT(OperationsText(operations), HasSubstr("2030-01-01T00:00:00Z  2030-01-01T00:00:05Z"));
}

TEST(TransferRecordTest, BothFormatsKeepAllOfARecord) {
  const TransferRecord record{"k\t\xff", "tab\t\\@2030\n", 1'893'456'000'123};
  for (RecordFormat format : {RecordFormat::kJson, RecordFormat::kRaw}) {
    std::string line = RecordText(format, record);
    EXPECT_THAT(line, HasSubstr("2030-01-01T00:00:00.123Z"));
    auto again = ParseRecord(format, line);
    ASSERT_TRUE(again.ok()) << again.status();
    EXPECT_EQ(again->key, record.key);
    EXPECT_EQ(again->value, record.value);
    EXPECT_EQ(again->expires_ms, record.expires_ms);
  }
  // As the released version wrote them, and as people do: only the first tab parts.
  EXPECT_EQ(ParseRecord(RecordFormat::kRaw, "a\tb\tc")->value, "b\tc");
  EXPECT_EQ(ParseRecord(RecordFormat::kJson, R"({"key": "a", "value": "b"})")->expires_ms, 0u);
}

TEST(TransferRecordTest, ErrorsSayWhatIsWrong) {
  auto error = [](RecordFormat format, const std::string& line) {
    return std::string(ParseRecord(format, line).status().message());
  };
  EXPECT_THAT(error(RecordFormat::kRaw, "a b"), HasSubstr("not a KEY TAB VALUE line"));
  EXPECT_THAT(error(RecordFormat::kRaw, "a\t\\\\C:\\Users"),
              HasSubstr("\\U is not a valid escape"));
  EXPECT_THAT(error(RecordFormat::kRaw, "a\tb\t\\@soon"), HasSubstr("soon is not a valid time"));
  EXPECT_THAT(error(RecordFormat::kJson, R"({"key": "a", "value": 5})"),
              HasSubstr("value is not a string"));
  EXPECT_THAT(error(RecordFormat::kJson, R"({"key": "a", "value": "b", "expires_at": 5})"),
              HasSubstr("is not a valid time"));
}

TEST(TransferRecordTest, TheFirstRecordHasTheNote) {
  ExportNote note{470'600'000'000'000'001, "p\xff"};
  for (const std::string& line :
       {RecordText(RecordFormat::kJson, {"a", "b", 0}, &note), NoteText(note)}) {
    auto again = ParseNote(line);
    ASSERT_TRUE(again) << line;
    EXPECT_EQ(again->timestamp, note.timestamp);
    EXPECT_EQ(again->prefix, note.prefix);
  }
  EXPECT_FALSE(ParseNote(R"({"key": "a", "value": "b"})"));
  EXPECT_FALSE(ParseNote("notes"));
}

}  // namespace
}  // namespace kvd::kvctl
