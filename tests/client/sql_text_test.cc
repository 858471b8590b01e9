// SQL results and statements as kvctl prints and reads them.
#include "client/kvctl/text/sql_text.h"

#include <sstream>

#include "client/kvctl/text/sql_rows.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace kvd::kvctl {
namespace {

using testing::ElementsAre;
using testing::Optional;
using SqlColumns = std::vector<std::pair<std::string, std::string>>;

v1::JobStatus JobWith(const SqlColumns& columns) {
  v1::JobStatus job;
  for (const auto& [name, type] : columns) {
    job.add_output_columns(name);
    job.add_output_types(type);
  }
  return job;
}

std::string Written(RowFormat format, const SqlColumns& columns,
                    const std::vector<std::string>& rows, bool verbatim = false) {
  std::ostringstream out;
  SqlRowWriter writer(JobWith(columns), format, verbatim, &out);
  for (const std::string& row : rows) EXPECT_EQ(writer.Add(row), absl::OkStatus());
  writer.Flush();
  return out.str();
}

TEST(SqlRows, ATableAlignsByDisplayWidthAndEscapes) {
  EXPECT_EQ(Written(RowFormat::kText, {{"a", "text"}, {"n", "numeric"}, {"b", "text"}},
                    {"大阪,1.50,\"\"", ",,NULL", "\"\x1b\n\\\",-20,\xc2\x9b\xff"}),
            R"(a            n  b
--------  ----  ------------
大阪      1.50
NULL      NULL  "NULL"
\x1b\n\\   -20  \xc2\x9b\xff
)");
  EXPECT_EQ(Written(RowFormat::kText, {{"empty", "text"}}, {}), "empty\n-----\n");
}

TEST(SqlRows, ATableIsWrittenBeforeItsEnd) {
  std::ostringstream out;
  SqlRowWriter writer(JobWith({{"n", "bigint"}}), RowFormat::kText, false, &out);
  ASSERT_EQ(writer.Add(std::string(5'000, '9')), absl::OkStatus());
  for (int i = 0; i < 100'000; ++i) ASSERT_TRUE(writer.Add("1").ok());
  EXPECT_FALSE(out.str().empty());
  writer.Flush();
  // One wide cell does not pad the other rows to its width.
  EXPECT_EQ(out.str().size(), size_t{101} * 100'002 + 5'001);
}

TEST(SqlRows, CsvKeepsNullsAndGuardsOnlyText) {
  const SqlColumns columns = {{"=a", "text"}, {"b", "interval"}};
  const std::vector<std::string> rows = {R"("=A1,""x""",-1 days)", R"("",)"};
  EXPECT_EQ(Written(RowFormat::kCsv, columns, rows), "'=a,b\n\"'=A1,\"\"x\"\"\",-1 days\n\"\",\n");
  EXPECT_EQ(Written(RowFormat::kCsv, columns, rows, /*verbatim=*/true),
            "=a,b\n" + rows[0] + "\n" + rows[1] + "\n");
}

TEST(SqlRows, JsonHasTypesAndUniqueNames) {
  const SqlColumns columns = {{"a", "numeric"}, {"a", "boolean"}, {"a_2", "jsonb"}, {"t", "text"}};
  EXPECT_EQ(Written(RowFormat::kJson, columns,
                    {R"(9007199254740993.10,true,"{""k"": [1]}","1""")", "NaN,,,\xff"}),
            R"({"a": 9007199254740993.10, "a_3": true, "a_2": {"k": [1]}, "t": "1\""}
{"a": "NaN", "a_3": null, "a_2": null, "t_base64": "/w=="}
)");
}

TEST(SqlRows, AMalformedRowIsAnError) {
  std::ostringstream out;
  SqlRowWriter writer(JobWith({{"a", "text"}, {"b", "text"}}), RowFormat::kCsv, false, &out);
  for (const char* row : {"", "a", "a,b,", "a,\"b", "a,\"b\"\"", "\"a\"x,b"})
    EXPECT_TRUE(absl::IsDataLoss(writer.Add(row))) << row;
}

TEST(SqlText, TheCaretIsBelowThePosition) {
  EXPECT_EQ(MarkPosition("SELECT\r\n\t'大', x\r\n", "no x (line 2, column 7)"),
            "\n   '大', x\n         ^");
  EXPECT_EQ(MarkPosition("SELECT (", "end (line 1, column 9)"), "\n  SELECT (\n          ^");
  const std::string side(60, 'a');
  EXPECT_EQ(MarkPosition(std::string(500, 'a'), "(line 1, column 200)"),
            "\n  ..." + side + side + "...\n" + std::string(65, ' ') + "^");
  for (const char* message : {"no position", "(line 2, column 1)", "(line 0, column 0)"})
    EXPECT_EQ(MarkPosition("SELECT", message), "") << message;
}

TEST(SqlText, TheShellKeepsAStatementVerbatim) {
  auto split = [](std::string_view line) {
    return SplitSqlLine(line,
                        [](const std::string& word) { return word == "--param" || word == "-o"; });
  };
  EXPECT_THAT(split(R"( select  'a\', "b" -- it's)"),
              Optional(ElementsAre("sql", "--", R"(select  'a\', "b" -- it's)")));
  EXPECT_THAT(split("sql --param 'select 1' --replace DROP 'x'"),
              Optional(ElementsAre("sql", "--param", "select 1", "--replace", "--", "DROP 'x'")));
  EXPECT_THAT(split("-o json explain select 1"),
              Optional(ElementsAre("sql", "-o", "json", "--", "explain select 1")));
  for (const char* other : {"explain shard 1", "explain", "sql \"SELECT 1\" -o json", "sql --help",
                            "sql", "put select 1", "selection", "# select", "-o select"})
    EXPECT_EQ(split(other), std::nullopt) << other;
}

}  // namespace
}  // namespace kvd::kvctl
