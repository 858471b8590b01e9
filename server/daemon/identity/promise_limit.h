// The file PROMISE: the longest promise not to vote that this store may have given to a leader, in
// milliseconds. A store that restarts with a lower election timeout must still keep that promise.
// Without the file, the limit is the default timeout. Lives on the loop.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "proto/foundation/runtime/time.h"
#include "server/daemon/identity/file_writer.h"

namespace kvd::server {

class PromiseLimit {
 public:
  PromiseLimit(std::string directory, uint64_t election_timeout_ms, MonotonicTime now);

  MonotonicTime earlier_promises_end() const { return earlier_promises_end_; }
  // Records a higher timeout. Must succeed before any replica starts.
  absl::Status Raise();
  // Records a lower timeout once the earlier promises have ended. Writes at most once.
  void MaybeLower(MonotonicTime now, FileWriter* writer);

 private:
  const std::string directory_;
  const uint64_t needed_ms_;
  uint64_t recorded_ms_;
  const MonotonicTime earlier_promises_end_;
};

}  // namespace kvd::server
