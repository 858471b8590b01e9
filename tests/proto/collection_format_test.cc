// The format of collections, which released clients share: docs/internals/collections.md.
#include <random>

#include "gmock/gmock.h"
#include "nlohmann/json.hpp"
#include "proto/collection/entry_tuple.h"
#include "proto/collection/record.h"

namespace kvd::collections {
namespace {

using std::string_literals::operator""s;

absl::StatusOr<std::string> EntryTuple(const std::string& json, const std::string& field = "n") {
  const Keys keys("c");
  auto entry = Record("id", json).EntryIn(keys, {"by", {.fields = {field}, .unique = true}});
  if (!entry.ok()) return entry.status();
  return std::string(keys.SuffixOf(*entry));
}

// The entry of a record in a unique index, or the error.
std::string EntryText(const std::string& json, const std::string& field = "n") {
  const auto tuple = EntryTuple(json, field);
  return tuple.ok() ? TupleText(*tuple).value() : std::string(tuple.status().message());
}

std::string RecordWithLevels(size_t levels) {
  return R"({"a":)" + std::string(levels - 1, '[') + std::string(levels - 1, ']') + "}";
}

std::string Patched(const std::string& target, const std::string& patch) {
  return MergePatch(Json::Parse(target).value().root(), Json::Parse(patch).value().root());
}

TEST(CollectionFormat, EntriesHaveTheBytesOfFoundationDbTuples) {
  EXPECT_EQ(EntryTuple(R"({"n": "a\u0000\ud83d\ude00"})").value(),
            "\2by\0\2a\0\xff\xf0\x9f\x98\x80\0"s);
  EXPECT_EQ(EntryTuple(R"({"n": -2})").value(), "\2by\0\x21\x3f\xff\xff\xff\xff\xff\xff\xff\x14"s);
  EXPECT_EQ(EntryTuple(R"({"n": 18446744073709551115})").value(),
            "\2by\0\x21\xc3\xf0\0\0\0\0\0\0\x12\xfe\x0a"s);
  EXPECT_EQ(EntryTuple(R"({"n": true})").value(), "\2by\0\x27"s);
}

TEST(CollectionFormat, EqualValuesHaveEqualEntries) {
  EXPECT_EQ(EntryText(R"({"n": 9007199254740993})"), R"(("by", 9007199254740992.0, 1))");
  EXPECT_EQ(EntryText(R"({"n": 18446744073709551615})"), R"(("by", 18446744073709551616.0, -1))");
  EXPECT_EQ(EntryText(R"({"n": 18446744073709551617})"), R"(("by", 18446744073709551616.0, 0))");
  EXPECT_EQ(EntryText(R"({"n": 3.1e1})"), EntryText(R"({"n": 31})"));
  EXPECT_EQ(EntryText(R"({"n": [], "\u006e": -0.0})"), R"(("by", 0.0, 0))");
  EXPECT_EQ(EntryText(R"({"n": 1e-999})"), R"(("by", 0.0, 0))");
  EXPECT_EQ(EntryText(R"({"a": {"b": false}, "b": 1})", "a.b"), R"(("by", false))");
  EXPECT_EQ(EntryText(R"({"a": 1})", "a.b"), R"(("by", null, "id"))");
  EXPECT_EQ(EntryText(RecordWithLevels(100)), R"(("by", null, "id"))");
}

TEST(CollectionFormat, RefusalsNameTheirCause) {
  const std::pair<std::string, const char*> cases[] = {
      {RecordWithLevels(101), "more than 100 levels"},
      {RecordWithLevels(100'000), "more than 100 levels"},
      {RecordWithLevels(200'000), "the limit is 262144"},
      {R"({"n": ")" + std::string(4'000, 'x') + "\"}", "the limit is 3072"},
      {R"({"n": [1]})", "is an array or an object"},
      {R"({"a": "\ud800"})", "surrogate"},
      {R"({"a": 1e999})", "overflow"},
      {"{\"a\": \"\xff\"}", "UTF-8"},
      {"\xef\xbb\xbf{}", "byte order mark"},
      {"{}\0x"s, "zero byte"},
      {"", "parse error at byte 1"}};
  for (const auto& [json, cause] : cases) EXPECT_THAT(EntryText(json), testing::HasSubstr(cause));
}

// The C++ client of 0.4.0 parses records with this library.
TEST(CollectionFormat, TheParserAgreesWithNlohmannOnMutatedDocuments) {
  const std::string alphabet = "{}[]\",:\\u0189adDeE+-. \n\ttf/\x80\xc3\xed\xf4";
  std::mt19937 random(1);
  int accepted = 0;
  for (int i = 0; i < 20'000; ++i) {
    std::string text =
        R"({"s": "é\n\u00e9\ud83d\ude00", "n": [-0.5e+30, 10, true, null], "o": {}})";
    for (int edits = 0; edits <= i % 2; ++edits) {
      const size_t position = random() % text.size(), removed = random() % 2, added = random() % 2;
      text.replace(position, removed, added, alphabet[random() % alphabet.size()]);
    }
    const auto theirs = nlohmann::json::parse(text, nullptr, /*allow_exceptions=*/false);
    const auto ours = Json::Parse(text);
    ASSERT_EQ(ours.ok(), !theirs.is_discarded()) << text;
    const JsonValue* member = ours.ok() ? ours->root().Member("s") : nullptr;
    if (member == nullptr) continue;
    ++accepted;
    ASSERT_EQ(Quote(Unquote(member->text)), theirs.at("s").dump()) << text;
  }
  EXPECT_GT(accepted, 2'000);
}

TEST(CollectionFormat, AMergePatchKeepsTheTextOfOtherMembers) {
  EXPECT_EQ(Patched(R"({"z": 1.10, "big": 123456789012345678901234567890, "a": 1, "a": 2})",
                    R"({"a": null, "new": [null]})"),
            R"({"z":1.10,"big":123456789012345678901234567890,"new":[null]})");
  EXPECT_EQ(Patched(R"({"a": {"b": 1, "c": 2}, "d": 3})",
                    R"({"a": {"c": null}, "\u0064": {"e": null, "f": {}}})"),
            R"({"a":{"b":1},"d":{"f":{}}})");
}

TEST(CollectionFormat, TheDefinitionHasTheTextOfReleasedClients) {
  const std::string text =
      R"({"format":1,"indexes":{"i":{"fields":["a.b","\""],"state":"ready","unique":true}}})";
  EXPECT_EQ(EncodeDefinition(DecodeDefinition(Keys("c"), text).value()), text);
  for (const char* other : {"", "[]", R"({"format":2,"indexes":{}})", R"({"format":1})",
                            R"({"format":1,"indexes":{"i":{"fields":["a"],"unique":true}}})"})
    EXPECT_TRUE(absl::IsFailedPrecondition(DecodeDefinition(Keys("c"), other).status())) << other;
}

TEST(CollectionFormat, EachKeyBelongsToOneCollection) {
  for (const char* name : {"", "/", "a/i", "a/r/", "a/b/c"})
    EXPECT_FALSE(Keys(name).CheckName().ok()) << name;
  for (const char* name : {"r", "a/items", "a/"}) EXPECT_TRUE(Keys(name).CheckName().ok()) << name;
  for (const char* key : {"a/c/r/x/r/y", "a/c/i/", "a/c/.collection", "a/c/r/.collection"})
    EXPECT_EQ(PrefixOfKey(key), "a/c/") << key;
  for (const char* key : {"r/x", "/r/x", "a/r", "a/b/r/x", "a/.needs-repair", "a/.collection/x"})
    EXPECT_EQ(PrefixOfKey(key), "") << key;
}

}  // namespace
}  // namespace kvd::collections
