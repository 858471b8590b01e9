// The lifetime of OpenSSL's global state.
#pragma once

#include <openssl/crypto.h>

namespace kvd::tls {

// Prevents OpenSSL from freeing its global state in exit(). gRPC's threads outlive the last
// channel, and would crash while they set up or close a connection. Has no effect if the process
// has used OpenSSL before. Thread-safe.
inline void DisableOpenSslCleanup() { OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr); }

}  // namespace kvd::tls
