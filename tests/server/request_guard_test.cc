#include "server/console/request_guard.h"

#include <gtest/gtest.h>

namespace kvd::console {
namespace {

absl::StatusOr<service::Peer> AdmitFrom(const char* address, const char* host, bool tls) {
  return AdmitRequest(
      {.fields = {{"host", host}, {"authorization", "Bearer t"}}, .peer = {address, tls}});
}

TEST(RequestGuard, LoopbackNeedsNoIdentity) {
  for (const char* address : {"127.0.0.1:9", "[::1]:9", "[::ffff:127.0.0.1]:9"}) {
    for (const char* host :
         {"LocalHost", "localhost:80", "127.0.0.2:7481", "[::1]", "[::1]:7481"}) {
      auto peer = AdmitFrom(address, host, false);
      ASSERT_TRUE(peer.ok()) << peer.status();
      EXPECT_FALSE(peer->needs_name);
      EXPECT_EQ(peer->token, "") << "a token counts only over TLS";
    }
  }
}

TEST(RequestGuard, OtherClientsNeedTlsAndAnIdentity) {
  const std::pair<const char*, const char*> cases[] = {{"192.0.2.1:9", "localhost"},
                                                       {"[::ffff:192.0.2.1]:9", "localhost"},
                                                       {"", "localhost"},
                                                       {"127.0.0.1:9", ""},
                                                       {"127.0.0.1:9", "127.0.0.1.example"},
                                                       {"127.0.0.1:9", "localhost.example"},
                                                       {"127.0.0.1:9", "0.0.0.0:7481"}};
  for (auto [address, host] : cases) {
    EXPECT_TRUE(absl::IsPermissionDenied(AdmitFrom(address, host, false).status()))
        << address << host;
    EXPECT_TRUE(AdmitFrom(address, host, true)->needs_name) << address << host;
  }
}

}  // namespace
}  // namespace kvd::console
