// OpenSSL stays usable while the process exits, because gRPC's threads are still running then.
#include <openssl/ssl.h>

#include <cstdlib>

#include "gtest/gtest.h"
#include "proto/foundation/tls/tls_files.h"

namespace kvd::tls {
namespace {

bool OpenSslWorks() {
  SSL_CTX* context = SSL_CTX_new(TLS_method());
  bool works = context != nullptr;
  SSL_CTX_free(context);
  return works;
}

[[noreturn]] void UseTlsAndExit() {
  // Handlers run in reverse order, so this one would follow OpenSSL's.
  if (std::atexit([] { std::_Exit(OpenSslWorks() ? 0 : 1); }) != 0) std::abort();
  TlsFiles::Open(testing::TempDir()).IgnoreError();
  if (!OpenSslWorks()) std::abort();
  std::exit(2);
}

TEST(OpenSslLifetimeTest, SurvivesTheExitHandlers) {
  // This style starts a new process, which has not used OpenSSL.
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(UseTlsAndExit(), testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace kvd::tls
