// A scan over a server stream, read on its caller's thread; resumed at another store, at the same
// timestamp, when the stream breaks.
#pragma once

#include <memory>

#include "client/lib/kv/session_thread.h"
#include "kvd/client.h"

namespace kvd::client {

// May outlive the client: then it ends with an error where it would open another stream.
// `discarded`: as in ScanRequest.
std::unique_ptr<Scanner> OpenScanner(std::shared_ptr<SessionThread> thread,
                                     const ClientOptions& client, const ScanOptions& options,
                                     bool discarded);

}  // namespace kvd::client
