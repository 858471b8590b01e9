// The daemon's log: standard error, or a file that is rotated.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/status.h"

namespace kvd::server {

struct LogOptions {
  std::string level = "info";
  std::string format = "text";
  std::string file;  // empty: standard error
  uint64_t file_mb = 64;
};

// The first call comes before other threads start. Later ones open the file anew; after an error
// the log goes on as before.
absl::Status SetUpLogging(const LogOptions& options);
// Waits until the lines logged so far are written. Returns false if that takes over two seconds.
// Call it before the process exits.
bool FlushLog();
// The number of lines that did not fit into the log's queue, or could not be written.
uint64_t DroppedLogLines();
// Takes gRPC's and Protobuf's messages into the log. Of failed TLS handshakes, which any stranger
// can cause, at most one in 10 s.
void LogGrpcMessages();

}  // namespace kvd::server
