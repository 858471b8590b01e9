#include "client/kvctl/program.h"

#include <cstdlib>
#include <string_view>

#include "absl/synchronization/mutex.h"
#include "client/kvctl/common/context.h"
#include "client/kvctl/common/standard_output.h"
#include "client/kvctl/kv/lock_guard.h"
#include "proto/foundation/base/standard_streams.h"
#include "proto/foundation/tls/openssl_lifetime.h"

#ifdef KVD_GRPC_LOGS_THROUGH_ABSEIL
#include "absl/log/globals.h"
#else
#include <grpc/support/log.h>
#endif

namespace kvd::kvctl {

int RunProgram(int argc, char** argv) {
  if (argc > 0 && std::string_view(argv[0]) == kLockGuardName) return RunLockGuard(argv);
  ReserveStandardStreams();
  tls::DisableOpenSslCleanup();
  // Debian builds Abseil with deadlock detection, which slows down every lock of gRPC.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  // gRPC's own resolver asks a name server for the IPv6 address of a name that /etc/hosts has with
  // an IPv4 address alone, and waits for it.
  setenv("GRPC_DNS_RESOLVER", "native", /*overwrite=*/0);
  // gRPC prints a line for each TLS handshake that fails; kvctl names the cause once.
  if (std::getenv("GRPC_VERBOSITY") == nullptr) {
#ifdef KVD_GRPC_LOGS_THROUGH_ABSEIL
    absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal);
#else
    gpr_set_log_function([](gpr_log_func_args*) {});
#endif
  }
  GuardStandardOutput();
  Context context;
  return RunCommand(std::vector<std::string>(argv + 1, argv + argc), context, false);
}

}  // namespace kvd::kvctl
