// The language of `kvctl txn`.
#include "client/kvctl/text/txn_script.h"

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"

namespace kvd::kvctl {
namespace {

using testing::HasSubstr;

TEST(TxnScript, HasConditionsAndTwoBranches) {
  auto script = ParseTxn(
      "# a comment\r\n"
      "if 'a key' = \"two words\"\r\n"
      "if b missing\n\n"
      "put b ''   # an empty value\n"
      "incr c\nincr d -5\n"
      "else\n"
      "delete a\nget c\n");
  ASSERT_TRUE(script.ok()) << script.status();
  ASSERT_EQ(script->conditions.size(), 2u);
  EXPECT_EQ(script->conditions[0].key, "a key");
  EXPECT_EQ(script->conditions[0].value, "two words");
  ASSERT_EQ(script->operations.size(), 3u);
  EXPECT_EQ(script->operations[0].value, "");
  EXPECT_EQ(script->operations[1].delta, 1);
  EXPECT_EQ(script->operations[2].delta, -5);
  EXPECT_EQ(script->otherwise.size(), 2u);
}

TEST(TxnScript, AValueMayBeginLikeAComment) {
  for (const char* line : {"put color '#fff'", "put color \\#fff # white", "put color \"#fff\""}) {
    auto script = ParseTxn(line);
    ASSERT_TRUE(script.ok()) << script.status();
    EXPECT_EQ(script->operations[0].value, "#fff");
  }
  EXPECT_EQ(ParseTxn("put a b#c")->operations[0].value, "b#c");
}

TEST(TxnScript, KeepsJsonAndBackslashesAndStillReadsShellQuoting) {
  for (const auto& [typed, value] : std::vector<std::pair<std::string, std::string>>{
           {R"({"name":"bob"})", R"({"name":"bob"})"},
           {R"([{"a": "} # \" \n"}, 2] # a comment)", R"([{"a": "} # \" \n"}, 2])"},
           {R"({\"name\":\"bob\"})", R"({"name":"bob"})"},
           {R"('{"a": 1}')", R"({"a": 1})"},
           {R"({user}/"a b")", "{user}/a b"},
           {R"('it'\''s')", "it's"},
           {R"(C:\dir)", R"(C:\dir)"},
           {"[", "["}}) {
    auto script = ParseTxn("put k " + typed);
    ASSERT_TRUE(script.ok()) << typed << ": " << script.status();
    EXPECT_EQ(script->operations[0].value, value);
  }
  EXPECT_THAT(std::string(ParseTxn(R"(put k {"a":1)").status().message()), HasSubstr("not closed"));
}

TEST(TxnScript, RefusesToOrderTextAgainstANumber) {
  auto holds = ParseTxn("if price < 9")->conditions[0].Holds("10,5");
  EXPECT_TRUE(absl::IsFailedPrecondition(holds.status()));
  EXPECT_THAT(std::string(holds.status().message()), HasSubstr("10,5"));
}

TEST(TxnScript, ComparesNumbersAsNumbersAndTextsByTheirBytes) {
  auto holds = [](const std::string& test, const std::optional<std::string>& stored) {
    auto script = ParseTxn(absl::StrCat("if k ", test));
    EXPECT_TRUE(script.ok()) << script.status();
    return script.ok() && script->conditions[0].Holds(stored).value();
  };
  EXPECT_FALSE(holds("< 9", "10.5"));
  EXPECT_TRUE(holds("< -0.5", "-1e1"));
  EXPECT_TRUE(holds("> .05", "0.5"));
  EXPECT_TRUE(holds("= 0", "-0.00"));
  EXPECT_TRUE(holds("= 1.10", "1.1"));
  EXPECT_FALSE(holds("= '1.10'", "1.1"));
  EXPECT_TRUE(holds("> 99999999999999999999", "100000000000000000000"));
  EXPECT_TRUE(holds("> '2024'", "2024-03-10"));
  EXPECT_TRUE(holds("> 9", "10"));
  EXPECT_FALSE(holds("> 9x", "10"));
  EXPECT_TRUE(holds("= 007", "7"));
  EXPECT_TRUE(holds("<= -1", "-2"));
  EXPECT_TRUE(holds("!= a", std::nullopt));
  EXPECT_FALSE(holds("= a", std::nullopt));
  EXPECT_FALSE(holds("< z", std::nullopt));
  EXPECT_TRUE(holds("missing", std::nullopt));
  EXPECT_TRUE(holds("exists", ""));
}

TEST(TxnScript, NamesTheLineThatIsWrong) {
  for (const auto& [text, why] : std::vector<std::pair<std::string, std::string>>{
           {"", "the transaction is empty"},
           {"put a", "line 1: put takes a key and a value"},
           {"put a b c", "line 1: put takes a key and a value; quote spaces"},
           {"\nput a 'b", "line 2: a quote is not closed"},
           {"put a b\nif a = 1", "line 2: conditions must come before all other statements"},
           {"put a b\nelse", "line 2: else without an if"},
           {"if a = 1\nelse\nelse", "line 3: else occurs twice"},
           {"if a == 1", "unknown operator: =="},
           {"if a missing x", "missing takes no value"},
           {"incr a x", "x is not an integer"},
           {"set-ttl a 5s", "5s is not a positive number of milliseconds"},
           {"incr a 1 0", "0 is not a positive number of milliseconds"},
           {"set a b", "unknown statement: set"}}) {
    EXPECT_THAT(std::string(ParseTxn(text).status().message()), HasSubstr(why)) << text;
  }
}

}  // namespace
}  // namespace kvd::kvctl
