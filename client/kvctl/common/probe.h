// gRPC does not tell why a connection has failed. This asks the store with OpenSSL.
#pragma once

#include <string>

namespace kvd::kvctl {

// Why a client with `tls_dir`, which may be empty, can't connect to HOST:PORT; empty if TLS is not
// seen to be the cause. Waits 300 ms at most for each answer.
std::string FindTlsMismatch(const std::string& address, const std::string& tls_dir);

}  // namespace kvd::kvctl
