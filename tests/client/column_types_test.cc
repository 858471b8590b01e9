// Column types: their storage, inference and declaration, and the names of tables.
#include <random>

#include "absl/strings/str_cat.h"
#include "client/tools/types/declarations.h"
#include "client/tools/types/table_names.h"
#include "client/tools/types/type_inference.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "mapreduce/sql/values/json.h"
#include "mapreduce/sql/values/text_form.h"
#include "proto/foundation/base/limits.h"

namespace kvd::tables {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using Types = std::vector<ColumnType>;
using Texts = std::vector<std::string>;

TableDescriptor OneColumn(Types types = {}) { return {{"csv", ',', {"a"}}, {}, std::move(types)}; }
TableDescriptor JsonTable(Types types = {}) { return {{"json"}, {}, std::move(types)}; }

// Returns the faults of the rejected rows.
Texts AddCells(TypeInference& inference, const Texts& cells) {
  Texts faults;
  for (size_t i = 0; i < cells.size(); ++i) {
    std::string fault;
    inference.Add({.cells = {&cells[i], 1}, .source = "f", .line = i + 1}, &fault);
    if (!fault.empty()) faults.push_back(fault);
  }
  return faults;
}

Texts AddRecords(TypeInference& inference, const Texts& records) {
  Texts faults;
  JsonRow json;
  for (size_t i = 0; i < records.size(); ++i) {
    EXPECT_TRUE(ClassifyJson(records[i], &json)) << records[i];
    std::string fault;
    inference.Add({{}, &json, records[i], "f", i + 1}, &fault);
    if (!fault.empty()) faults.push_back(fault);
  }
  return faults;
}

std::string TypeOfCells(const Texts& cells) {
  TypeInference inference(OneColumn(), {});
  AddCells(inference, cells);
  return inference.types()[0].type;
}

TEST(StoredTypesTest, TheDescriptorsValueDoesNotChange) {
  TableDescriptor table{
      {"csv", ';', {"a,b", "c"}}, {}, {{"a,b", "bigint", true}, {"c", "text", false, true}}};
  DescriptorRows rows = EncodeTable("t/", table);
  EXPECT_EQ(rows.at(".kvd/tables/t/"), "csv,;,\"a,b\",c");
  EXPECT_EQ(rows.at(TypesKey("t/")), "csv,\"a,b\",bigint,declared,c,text,empty");
  EXPECT_EQ(DecodeCatalog(rows), (TableCatalog{{"t/", table}}));
}

TEST(StoredTypesTest, TypesOfAnotherLayoutAreIgnored) {
  DescriptorRows rows = EncodeTable("t/", OneColumn({{"a", "bigint"}}));
  for (const char* descriptor : {"csv,\",\",b", "csv,\",\",a,b", "json,\",\"", "nonsense"}) {
    rows[DescriptorKey("t/")] = descriptor;
    EXPECT_THAT(DecodeCatalog(rows).at("t/").types, IsEmpty()) << descriptor;
  }
  rows.erase(DescriptorKey("t/"));
  EXPECT_THAT(DecodeCatalog(rows), IsEmpty());
  for (const char* malformed : {"", "a,bigint", "a,bigint,guessed", "\"a"})
    EXPECT_THAT(DecodeTypes(malformed), IsEmpty()) << malformed;
}

TEST(StoredTypesTest, ATableWithoutTypesDeletesEarlierOnes) {
  EXPECT_EQ(EncodeTable("t/", OneColumn()).at(TypesKey("t/")), std::nullopt);
  std::string longest(kKeyBytesMax - kDescriptorPrefix.size(), 'p');
  EXPECT_EQ(EncodeTable(longest, OneColumn({{"a", "bigint"}})).size(), 1);
}

TEST(StoredTypesTest, CombinedTypesHoldTheRowsOfBothTables) {
  TableDescriptor table = JsonTable({{"a", "bigint"}, {"b", "date", true}, {"c", "text"}});
  EXPECT_EQ(CombineTypes(table, {{"d", "date"}, {"a", "numeric"}, {"b", "text"}, {"c", "bigint"}}),
            (Types{{"a", "numeric"}, {"b", "date", true}, {"c", "jsonb"}, {"d", "date"}}));
  EXPECT_EQ(CombineTypes(table, {}), (Types{{"a", "jsonb"}, {"b", "date", true}, {"c", "jsonb"}}));
  EXPECT_THAT(CombineTypes(OneColumn({{"a", "bigint"}}), {}), IsEmpty());
  EXPECT_THAT(CombineTypes(OneColumn(), {{"a", "bigint"}}), IsEmpty());
}

TEST(CellKindTest, EachCellGetsTheNarrowestType) {
  const std::map<std::string, Texts> cells = {
      {"boolean", {"true", "FALSE", "True"}},
      {"bigint", {"0", "-5", "9223372036854775807", "-9223372036854775808"}},
      {"numeric", {"9223372036854775808", "0.50", "-.5", "1e10", "1.5E-3", "1.5e-100"}},
      {"double precision", {"NaN", "-Infinity", "inf"}},
      {"date", {"2024-02-29", "0001-01-01"}},
      {"timestamp", {"2024-03-10 08:00", "2024-03-10T23:59:59.123456"}},
      {"timestamptz", {"2024-03-10T08:00:00Z", "2024-03-10 08:00:00+01", "2024-03-10T08:00-0330"}},
      {"text",
       {"007",
        "-01",
        "00.5",
        "+4712345",
        "1.",
        "-",
        ".",
        "1e",
        "1e999",
        " 1",
        "1,5",
        "0x1f",
        "t",
        "yes",
        "Nan",
        "NULL",
        "2023-02-29",
        "0000-01-01",
        "2024-3-1",
        "01/02/2024",
        "2024-03-10T24:00",
        "2024-03-10T08",
        "2024-03-10T08:00+16",
        "2024-03-10Z"}}};
  for (const auto& [type, texts] : cells) {
    for (const std::string& text : texts) EXPECT_EQ(TypeOfCells({text}), type) << text;
  }
}

TEST(CellKindTest, ShortNumbersAreClassifiedLikeTheirNegatives) {
  constexpr std::string_view kAlphabet = "0123456789012345.../:e\xb9\xff";
  std::mt19937 random(1);
  for (int i = 0; i < 100'000; ++i) {
    std::string cell(1 + random() % 9, '\0');
    for (char& c : cell) c = kAlphabet[random() % kAlphabet.size()];
    ASSERT_EQ(ClassifyCell(cell), ClassifyCell("-" + cell)) << cell;
  }
}

TEST(CellKindTest, AColumnGetsATypeThatHoldsAllItsCells) {
  EXPECT_EQ(TypeOfCells({"1", "", "2.5"}), "numeric");
  EXPECT_EQ(TypeOfCells({"1", "NaN", "2.5"}), "double precision");
  EXPECT_EQ(TypeOfCells({"2024-01-01", "2024-01-01 10:00"}), "timestamp");
  EXPECT_EQ(TypeOfCells({"2024-01-01T10:00Z", "2024-01-01 10:00"}), "text");
  EXPECT_EQ(TypeOfCells({"1", "true"}), "text");
}

std::string MutatedCell(std::mt19937& random) {
  static const Texts seeds = {"true",
                              "-9223372036854775808",
                              "12.50e+10",
                              "1.7976931348623157e308",
                              "4.9e-324",
                              "0e999",
                              "-Infinity",
                              "9999-12-31T23:59:59.999999999+15:59",
                              "NaN",
                              "0001-01-01 00:00:00.5-0800",
                              "2024-02-29",
                              std::string(299, '9'),
                              "." + std::string(298, '0') + "1"};
  constexpr std::string_view kAlphabet = "00112345678999-+.:eETZ ";
  std::string cell = seeds[random() % seeds.size()];
  for (size_t edits = random() % 4; edits > 0 && !cell.empty(); --edits) {
    size_t at = random() % cell.size();
    std::string letter(random() % 4 == 0 ? 0 : 1, kAlphabet[random() % kAlphabet.size()]);
    cell.replace(at, random() % 8 == 0 ? cell.size() : random() % 2, letter);
  }
  return cell;
}

TEST(CellKindTest, SqlParsesEveryCellAsItsTypeAndAsAllWiderTypes) {
  std::mt19937 random(1);
  std::set<CellKind> seen;
  for (int i = 0; i < 50'000; ++i) {
    std::string cell = MutatedCell(random);
    CellKind kind = ClassifyCell(cell);
    seen.insert(kind);
    if (kind == CellKind::kNull || kind == CellKind::kText) continue;
    for (const char* other : {"numeric", "double precision", "timestamp", ""}) {
      std::string own = TypeOfKind(kind);
      std::string type = *other == '\0' ? own : WiderType("csv", own, other);
      sql::Context context;
      sql::ParseValue(sql::FindType(type).value(), cell, context);
      ASSERT_EQ(context.error, "") << cell << " as " << type;
    }
  }
  EXPECT_EQ(seen.size(), kCellKinds - 1);
}

TEST(TypeInferenceTest, AColumnWithoutValuesTakesTheTypeOfLaterRows) {
  TypeInference first(OneColumn(), {});
  AddCells(first, {""});
  ASSERT_EQ(first.types(), (Types{{"a", "text", false, true}}));
  TypeInference second(OneColumn(first.types()), {});
  AddCells(second, {"5"});
  EXPECT_EQ(*second.TypesWith(first.types()), (Types{{"a", "bigint"}}));
  EXPECT_THAT(*second.TypesWith({}), IsEmpty());
}

TEST(TypeInferenceTest, NotesNameTheCellThatDecidedAType) {
  TypeInference inference(OneColumn(), {});
  AddCells(inference, {"1", "2.5", "n/a", "4"});
  EXPECT_THAT(inference.Notes({}, inference.types(), "--type"),
              ElementsAre("column \"a\" is text because 1 of 4 values is not numeric: \"n/a\" at "
                          "f:3; --type \"a=numeric\" overrides that"));
  EXPECT_THAT(
      inference.Notes({{"a", "bigint"}}, inference.types(), "--type"),
      ElementsAre("warning: column \"a\" changes from bigint to text because of \"n/a\" at f:3"));
  AddCells(inference, {"x", "y"});
  EXPECT_THAT(inference.Notes({}, inference.types(), "--type"), IsEmpty());
}

TEST(TypeInferenceTest, ADeclaredTypeRejectsCellsAndNeverChanges) {
  Types declared = {{"a", "bigint", true}};
  TypeInference inference(OneColumn(declared), {});
  EXPECT_THAT(AddCells(inference, {"007", "", "1.5", "+3"}), ElementsAre(HasSubstr("1.5")));
  EXPECT_EQ(*inference.TypesWith(declared), declared);
}

TEST(TypeInferenceTest, ADeclarationMustHoldTheStoredRows) {
  Types declared = {{"a", "numeric", true}};
  TypeInference inference(OneColumn(), declared);
  EXPECT_EQ(*inference.TypesWith({{"a", "bigint"}}), declared);
  EXPECT_TRUE(absl::IsFailedPrecondition(inference.TypesWith({{"a", "text"}}).status()));
  EXPECT_TRUE(absl::IsFailedPrecondition(inference.TypesWith({}).status()));
}

TEST(TypeInferenceTest, RowsMustFitATypeThatWasDeclaredMeanwhile) {
  TypeInference inference(OneColumn({{"a", "text"}}), {});
  AddCells(inference, {"1.5"});
  EXPECT_TRUE(inference.TypesWith({{"a", "numeric", true}}).ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(inference.TypesWith({{"a", "bigint", true}}).status()));
}

TEST(TypeInferenceTest, JsonFieldsBecomeColumnsThatSqlCanRead) {
  Texts records = {R"({"n": 1, "s": "12", "d": "2024-01-01", "o": {"n": "x"}, "z": null, "m": 1})",
                   R"({"m": "1", "n": 18446744073709551616, "b": true, "e": "", "d": null})",
                   R"({"e": "2024-01-01", "n": 1E2, "tiny": 1e-999})"};
  TypeInference inference(JsonTable(), {});
  AddRecords(inference, records);
  EXPECT_EQ(EncodeTypes(inference.types()),
            "n,numeric,inferred,s,text,inferred,d,date,inferred,o,jsonb,inferred,z,text,empty,"
            "m,jsonb,inferred,b,boolean,inferred,e,text,inferred,tiny,jsonb,inferred");
  for (const ColumnType& column : inference.types()) {
    sql::Type type = sql::FindType(column.type).value();
    sql::Context context;
    sql::Value value;
    for (const std::string& record : records)
      sql::ReadJsonFields(record, {&column.name, 1}, {&type, 1}, context, &value);
    EXPECT_EQ(context.error, "") << column.name;
  }
  AddRecords(inference, {"[1]"});
  EXPECT_THAT(inference.types(), IsEmpty());
  EXPECT_THAT(*inference.TypesWith({{"n", "bigint"}}), IsEmpty());
}

TEST(TypeInferenceTest, ADeclaredJsonFieldRejectsOtherValuesAndOtherRecords) {
  TypeInference inference(JsonTable(), {{"n", "bigint", true}});
  EXPECT_THAT(AddRecords(inference, {R"({"n": "12"})", R"({"n": [], "x": 1})", "5", "{}"}),
              ElementsAre(HasSubstr("declared as bigint"), HasSubstr("not an object")));
  EXPECT_EQ(inference.types(), (Types{{"n", "bigint", true}}));
}

TEST(TypeInferenceTest, AColumnOfTheTableIsWidenedBeyondTheLimitOnFields) {
  Types stored = {{"last", "bigint"}};
  Texts records;
  for (size_t i = 0; i <= kJsonColumnsMax; ++i) records.push_back(absl::StrCat("{\"f", i, "\":1}"));
  records.emplace_back(R"({"last": 0.5})");
  TypeInference inference(JsonTable(stored), {});
  AddRecords(inference, records);
  Types types = *inference.TypesWith(stored);
  ASSERT_EQ(types.size(), kJsonColumnsMax);
  EXPECT_EQ(types[0].type, "numeric");
  EXPECT_THAT(inference.Notes(stored, types, "").back(), HasSubstr("are not columns"));
}

TEST(DeclarationsTest, AliasesAndOtherCasesAreAccepted) {
  auto parsed = ParseDeclarations({"PRICE=Decimal", "a=b=double  precision", "n=int"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(
      *MatchColumns({"csv", ',', {"Price", "a=b", "N", "n"}}, *parsed),
      (Types{
          {"Price", "numeric", true}, {"a=b", "double precision", true}, {"n", "bigint", true}}));
  for (const char* text : {"price", "=int", "price=money", "price=numeric(10,2)"})
    EXPECT_FALSE(ParseDeclarations({text}).ok()) << text;
  EXPECT_FALSE(MatchColumns({"csv", ',', {"Ab", "aB"}}, {{"ab", "text"}}).ok());
  EXPECT_FALSE(MatchColumns({"csv", ',', {"a"}}, {{"a", "text"}, {"A", "date"}}).ok());
}

TEST(TableNamesTest, ANameLeadsBackToItsPrefix) {
  const std::map<std::string, std::string> names = {{"sales/", "sales"},
                                                    {"a/b/", "a.b"},
                                                    {"Sales/", R"("Sales")"},
                                                    {"order/", R"("order")"},
                                                    {"t/2024/", R"(t."2024")"},
                                                    {"user:", R"("user:")"},
                                                    {"a/b/c/", R"("a/b/c/")"},
                                                    {"a\"b-", R"("a""b-")"},
                                                    {"/", R"("/")"}};
  for (const auto& [prefix, name] : names) {
    EXPECT_EQ(SqlNameOfPrefix(prefix), name);
    EXPECT_EQ(PrefixOfSqlName(name), prefix);
  }
  EXPECT_EQ(SqlNameOfPrefix("it's"), "table_at('it''s')");
  EXPECT_EQ(SqlNameOfPrefix(""), "table_at('')");
  EXPECT_EQ(PrefixOfSqlName("SALES"), "sales/");
  for (const char* text : {"sales/", "", "a.", "1a", "\"a", "\"\""})
    EXPECT_EQ(PrefixOfSqlName(text), std::nullopt) << text;
}

}  // namespace
}  // namespace kvd::tables
