// The parsers in front of the JSON gateway, with seeded random input.
#include <gtest/gtest.h>

#include <random>

#include "etcd/kv.pb.h"
#include "proto/foundation/tls/pem.h"
#include "server/etcd/api/token_uses.h"
#include "server/etcd/gateway/json.h"
#include "server/etcd/gateway/routes.h"
#include "server/grpc/transport/first_bytes.h"
#include "server/http/json_objects.h"

namespace kvd::etcd {
namespace {

using server::Protocol;

Protocol ProtocolOf(std::string_view bytes) { return server::GreetingOf(bytes).protocol; }

std::string Damage(std::string bytes, std::mt19937& random) {
  for (int i = 0; i < 3; ++i) {
    char other = bytes[random() % bytes.size()];
    bytes[random() % bytes.size()] = random() % 2 == 0 ? other : static_cast<char>(random());
  }
  return bytes;
}

std::string ClientHello(const std::string& protocols) {
  std::unique_ptr<SSL_CTX, tls::Free<SSL_CTX_free>> context(SSL_CTX_new(TLS_client_method()));
  tls::Ssl ssl(SSL_new(context.get()));
  BIO* sent = BIO_new(BIO_s_mem());
  SSL_set_bio(ssl.get(), BIO_new(BIO_s_mem()), sent);
  SSL_set_alpn_protos(ssl.get(), reinterpret_cast<const unsigned char*>(protocols.data()),
                      protocols.size());
  SSL_connect(ssl.get());
  char* bytes = nullptr;
  size_t size = BIO_get_mem_data(sent, &bytes);
  return {bytes, size};
}

TEST(FirstBytes, DecideOnlyWhenTheyAreComplete) {
  for (const auto& [bytes, protocol] : {std::pair(ClientHello("\2h2"), Protocol::kGrpc),
                                        {ClientHello("\10grpc-exp\2h2"), Protocol::kGrpc},
                                        {ClientHello("\2h2\10http/1.1"), Protocol::kHttp1},
                                        {ClientHello("\3h2c"), Protocol::kHttp1},
                                        {ClientHello(""), Protocol::kHttp1},
                                        {"PRI ", Protocol::kGrpc},
                                        {"PO", Protocol::kHttp1}}) {
    EXPECT_EQ(ProtocolOf(bytes), protocol);
    for (size_t size = 0; size < bytes.size(); ++size)
      ASSERT_EQ(ProtocolOf(bytes.substr(0, size)), Protocol::kUnknown) << size;
  }
}

TEST(FirstBytes, DamagedOnesAreDecidedAtTheLimit) {
  std::mt19937 random(1);
  std::string hello = ClientHello("\2h2");
  for (int i = 0; i < 2'000; ++i) {
    std::string bytes = Damage(hello, random);
    bytes.resize(server::kFirstBytesMax);
    ASSERT_NE(ProtocolOf(bytes), Protocol::kUnknown) << i;
  }
}

TEST(Routes, NameMethods) {
  EXPECT_EQ(MethodAt("kv/compaction")->name(), "Compact");
  EXPECT_EQ(MethodAt("kv"), nullptr);
  EXPECT_EQ(WithoutVersion("/v3beta/watch"), "watch");
  EXPECT_EQ(WithoutVersion("/v2/keys"), std::nullopt);
}

TEST(Json, ObjectsAreSplitWhateverTheirStringsHold) {
  constexpr std::string_view kBytes = "{}[]\",\\\n a\xff";
  std::mt19937 random(1);
  for (int i = 0; i < 1'000; ++i) {
    std::vector<std::string> objects(1 + random() % 4);
    std::string body;
    for (std::string& object : objects) {
      std::string text(random() % 8, ' ');
      for (char& c : text) c = kBytes[random() % kBytes.size()];
      object = "{\"x\":[" + QuoteJson(text) + ",{}]}";
      ASSERT_TRUE(ParseRequest(etcdserverpb::PutRequest::descriptor(), object).ok()) << object;
      body += std::string(random() % 2, '\n') + object;
    }
    service::JsonObjects split = service::SplitObjects(body);
    ASSERT_TRUE(split.rest.ok()) << body;
    ASSERT_EQ(split.objects, std::vector<std::string_view>(objects.begin(), objects.end()));
    body.resize(body.size() - 1 - random() % (objects.back().size() - 1));
    ASSERT_FALSE(service::SplitObjects(body).rest.ok()) << body;
  }
}

TEST(Json, DamagedRequestsAreParsedOrRefused) {
  const std::string txn =
      R"({"compare":[{"key":"YQ==","target":"MOD","mod_revision":"3"}],"retry":null,)"
      R"("success":[{"request_txn":{"failure":[{"request_range":{"sort_order":"ASCEND"}}]}}]})";
  const auto* type = etcdserverpb::TxnRequest::descriptor();
  ASSERT_TRUE(ParseRequest(type, txn).ok());
  std::string misspelt = txn;
  misspelt.replace(misspelt.find("ASCEND"), 1, "");
  EXPECT_TRUE(absl::IsInvalidArgument(ParseRequest(type, misspelt).status()));
  std::mt19937 random(1);
  for (int i = 0; i < 5'000; ++i) {
    std::string body = Damage(txn, random);
    for (std::string_view object : service::SplitObjects(body).objects) {
      absl::Status status = ParseRequest(type, object).status();
      ASSERT_TRUE(status.ok() || absl::IsInvalidArgument(status)) << object;
    }
  }
}

TEST(Json, DeepNestingIsRefused) {
  for (size_t arrays : {service::kJsonDepthMax - 1, service::kJsonDepthMax}) {
    std::string deep = "{\"x\":" + std::string(arrays, '[') + std::string(arrays, ']') + "}";
    EXPECT_EQ(absl::IsResourceExhausted(service::SplitObjects(deep).rest),
              arrays == service::kJsonDepthMax);
  }
  EXPECT_FALSE(service::SplitObjects(R"({"a":'"',"b":[[]],"c":'"'})").rest.ok());
}

TEST(TokenUses, EachUseRenewsATokenUntilItIsIdle) {
  etcd::TokenUses uses;
  const MonotonicTime login;
  MonotonicTime now = login;
  for (int use = 0; use < 10; ++use, now += std::chrono::minutes(14)) {
    EXPECT_EQ(uses.CheckedAt("token", now), login);
    uses.Renew("token", now);
  }
  EXPECT_EQ(uses.CheckedAt("other", now), now);
  now += std::chrono::minutes(1);
  EXPECT_EQ(uses.CheckedAt("token", now), now);
}

}  // namespace
}  // namespace kvd::etcd
