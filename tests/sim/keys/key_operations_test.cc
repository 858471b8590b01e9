// TTL operations, ordered puts and the ranges of scans, as requests to a cluster of two groups.
#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "google/protobuf/text_format.h"
#include "gtest/gtest.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

class KeyOperations : public testing::Test {
 protected:
  // One attempt, with the header that the text has.
  service::ResponseItem Ask(const std::string& text) {
    service::RequestItem item;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &item)) << text;
    std::optional<service::ResponseItem> response;
    world_.network().endpoints[1].on_request(item, [&](const auto& out) { response = out; });
    KVD_CHECK(world_.Await([&] { return response.has_value(); }));
    return *response;
  }
  service::ResponseItem Write(const std::string& key, const std::string& operation) {
    return Ask(absl::StrCat("batch { operations { key: '", key, "' ", operation, " } }"));
  }
  v1::GetResponse Head(const std::string& key) {
    return Ask("get { without_value: true key: '" + key + "' }").get();
  }
  double TtlSeconds(const std::string& key) {
    return static_cast<double>(Head(key).ttl_ms()) / 1000;
  }

  // The keys of a stream, or its error.
  std::string Scan(const std::string& text, std::string* token) {
    v1::ScanRequest request;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request)) << text;
    request.set_page_token(*token);
    NodeProcess& process = world_.store(1).process();
    const auto reader = std::make_shared<service::ScanReader>(process.loop.get(),
                                                              &process.node->dispatcher(), request);
    for (std::string keys;;) {
      std::optional<absl::StatusOr<v1::ScanResponse>> page;
      process.loop->Post([&] { reader->Next([&](const auto& next) { page = next; }); });
      KVD_CHECK(world_.Await([&] { return page.has_value(); }));
      if (!page->ok()) return page->status().ToString();
      for (const auto& row : (*page)->rows()) keys += row.key() + " ";
      *token = (*page)->next_page_token();
      if ((*page)->done()) return keys;
    }
  }

  ScenarioWorld world_{Layout{.cuts = {"m2"}}};
};

TEST_F(KeyOperations, ATtlChangesWithoutTheValue) {
  EXPECT_FALSE(Write("a", "change_ttl { set_ms: 1000 }").batch().items(0).existed());
  EXPECT_FALSE(Head("a").found());
  ASSERT_TRUE(world_.asker().Put("a", "value").ok());
  EXPECT_TRUE(Write("a", "change_ttl { extend_ms: 1000 }").batch().items(0).existed());
  EXPECT_EQ(Head("a").ttl_ms(), 0);
  Write("a", "change_ttl { set_ms: 3000 }");
  Write("a", "change_ttl { extend_ms: 7000 }");
  world_.Elapse(std::chrono::seconds(6));
  EXPECT_NEAR(TtlSeconds("a"), 4, 1);
  EXPECT_EQ(Head("a").version().value(), "");
  Write("a", "change_ttl { remove: true }");
  world_.Elapse(std::chrono::seconds(10));
  EXPECT_EQ(world_.asker().Get("a").value_or(""), "value");
  Write("a", "change_ttl { set_ms: 1 }");
  world_.Elapse(std::chrono::seconds(2));
  EXPECT_FALSE(Head("a").found());
}

TEST_F(KeyOperations, OnlyTheFirstIncrementSetsTheTtl) {
  for (int expected : {2, 4, 2}) {
    EXPECT_EQ(Write("a", "expiring_increment { delta: 2 ttl_ms: 5000 }").batch().items(0).counter(),
              expected);
    world_.Elapse(std::chrono::seconds(4));
  }
}

TEST_F(KeyOperations, ARetryHasTheSameResultAndNoEffect) {
  for (const std::string key : {"a", "z"}) {
    const uint64_t token = Write(key, "put { value: 'v' ttl_ms: 100000 }").batch().version();
    auto attempt = [&](int number) {
      v1::BatchResponse response =
          Ask(absl::StrCat("batch { header { writer { sequence: 1 client_id: ", int{key[0]},
                           " token: ", token, " attempt: ", number,
                           " } } operations { key: 'log/' ordered_put {} } operations { key: '",
                           key, "' change_ttl { extend_ms: 100000 } } }"))
              .batch();
      response.clear_header();
      response.clear_earlier_attempt();
      return response.ShortDebugString();
    };
    const std::string first = attempt(1);
    EXPECT_THAT(first, testing::HasSubstr("key: \"log/0"));
    EXPECT_EQ(attempt(2), first);
    EXPECT_NEAR(TtlSeconds(key), 200, 5);
  }
}

TEST_F(KeyOperations, ErrorsNameTheirCause) {
  Write("a", "put { ttl_ms: 300000000000 }");
  const std::tuple<std::string, std::string, std::string> cases[] = {
      {"a", "change_ttl {}", "needs set_ms"},
      {"a", "change_ttl { set_ms: 0 }", "change_ttl.set_ms"},
      {"a", "change_ttl { extend_ms: 300000000000 }", "would exceed the limit"},
      {"a", "expiring_increment { delta: 1 }", "expiring_increment.ttl_ms"},
      {"", "ordered_put {}", "prefix of an ordered put"},
      {std::string(4065, 'a'), "ordered_put {}", "4064"},
      {"a", "ordered_put { crc32c: 1 }", "checksum"}};
  for (const auto& [key, operation, cause] : cases)
    EXPECT_THAT(Write(key, operation).error().message(), testing::HasSubstr(cause));
}

TEST_F(KeyOperations, AnOrderedPutWritesNoKeyOfAnotherGroup) {
  world_.SplitAt({"log/0e"});
  EXPECT_FALSE(Write("log/", "ordered_put {}").has_error());
  ASSERT_TRUE(world_.Carry(
      shardctrler::MoveOf(world_.ShardAt("log/0e").value(), world_.OwnerOf("z").value())));
  world_.Settle();
  EXPECT_THAT(Write("log/", "ordered_put {}").error().message(),
              testing::HasSubstr("in one group"));
}

TEST_F(KeyOperations, PagesContinueAcrossGroups) {
  for (const char* key : {"l", "m0", "m1", "m2", "m3", "m4", "n"}) Write(key, "put {}");
  std::string token;
  EXPECT_EQ(Scan("prefix: 'm' limit: 1", &token), "m0 ");
  EXPECT_EQ(Scan("prefix: 'm' limit: 3", &token), "m1 m2 m3 ");
  EXPECT_THAT(Scan("prefix: 'n'", &token), testing::HasSubstr("not in the range"));
  EXPECT_THAT(Scan("reverse: true", &token), testing::HasSubstr("other direction"));
  for (size_t length = 1; length < token.size(); ++length) {
    std::string truncated = token.substr(0, length);
    EXPECT_THAT(Scan("", &truncated), testing::HasSubstr("not a page token"));
  }
  EXPECT_EQ(Scan("prefix: 'm' limit: 3", &token), "m4 ");
  for (const char* page : {"m4 m3 ", "m2 m1 ", ""})
    EXPECT_EQ(Scan("prefix: 'm' range { start: 'm1' } reverse: true limit: 2", &token), page);
  EXPECT_EQ(token, "");
}

TEST_F(KeyOperations, ARangeWithEqualBoundsHasNoKeys) {
  Write("a", "put {}");
  std::string token;
  EXPECT_EQ(Scan("range { start: 'a' end: 'a' }", &token), "");
  EXPECT_EQ(Scan("prefix: 'a' range { start: 'b' }", &token), "");
  EXPECT_THAT(Scan("range { start: 'b' end: 'a' }", &token), testing::HasSubstr("not less than"));
  EXPECT_TRUE(Ask("delete_range { range { start: 'a' end: 'a' } }").has_delete_range());
  EXPECT_TRUE(Ask("put { key: 'b' conditions { key: 'a' unchanged { end: 'a' since: 1 } } }")
                  .write()
                  .applied());
  EXPECT_TRUE(Head("a").found());
}

}  // namespace
}  // namespace kvd::sim
