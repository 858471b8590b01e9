#include "client/lib/collection/parsed_record.h"

#include <cmath>

#include "gmock/gmock.h"

namespace kvd::collection {
namespace {

// The entry of a record in a unique index on n, or the error.
std::string EntryText(const std::string& json) {
  const Keys keys("c");
  auto entry = ParsedRecord("id", json).EntryIn(keys, {"by", {{.fields = {"n"}, .unique = true}}});
  if (!entry.ok()) return std::string(entry.status().message());
  return tuple::ToText(tuple::Unpack(keys.SuffixOf(*entry)).value());
}

std::string RecordWithLevels(size_t levels) {
  return R"({"a":)" + std::string(levels - 1, '[') + std::string(levels - 1, ']') + "}";
}

TEST(ParsedRecords, EntriesHaveTheSharedFormat) {
  EXPECT_EQ(EntryText(R"({"n": 9007199254740993})"), R"(("by", 9007199254740992.0, 1))");
  EXPECT_EQ(EntryText(R"({"n": 18446744073709551615})"), R"(("by", 18446744073709551616.0, -1))");
  EXPECT_EQ(EntryText(R"({"n": 18446744073709551617})"), R"(("by", 18446744073709551616.0, 0))");
  EXPECT_EQ(EntryText(R"({"n": [], "n": -0.0})"), R"(("by", 0.0, 0))");
  EXPECT_EQ(EntryText(RecordWithLevels(100)), R"(("by", null, "id"))");
}

TEST(ParsedRecords, RefusalsNameTheirCause) {
  const std::pair<std::string, const char*> cases[] = {
      {RecordWithLevels(101), "more than 100 levels"},
      {RecordWithLevels(100'000), "more than 100 levels"},
      {RecordWithLevels(200'000), "the limit is 262144"},
      {R"({"n": ")" + std::string(4'000, 'x') + "\"}", "the limit is 3072"},
      {R"({"a": "\ud800"})", "surrogate"},
      {R"({"a": 1e999})", "overflow"},
      {"{\"a\": \"\xff\"}", "UTF-8"},
      {"\xef\xbb\xbf{}", "byte order mark"},
      {std::string("{}\0x", 4), "zero byte"}};
  for (const auto& [json, cause] : cases) EXPECT_THAT(EntryText(json), testing::HasSubstr(cause));
  EXPECT_FALSE(PackValues({HUGE_VAL}).ok());
  EXPECT_FALSE(PackValues({tuple::Bytes{"x"}}).ok());
}

TEST(ParsedRecords, CollectionsCannotOverlap) {
  for (const char* name : {"", "/", "a/i", "a/r/", "a/b/c"})
    EXPECT_FALSE(Keys(name).CheckName().ok()) << name;
  for (const char* name : {"r", "a/items", "a/"}) EXPECT_TRUE(Keys(name).CheckName().ok()) << name;
}

}  // namespace
}  // namespace kvd::collection
