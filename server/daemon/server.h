// The one place where a kvd daemon is put together, started and stopped.
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "server/daemon/config/server_options.h"

namespace kvd::server {

class Server {
 public:
  // Opens the data directory and listens; the error names the flag and the remedy. Blocks while the
  // store asks to be let into its cluster. CANCELLED if the process was told to end meanwhile.
  static absl::StatusOr<std::unique_ptr<Server>> Start(const ServerOptions& options);
  ~Server();

  // Loads certificates that have changed. About once a second, from one thread.
  void Reload();
  // Whether the store's loop has not come round for 10 s. Thread-safe.
  bool IsStalled() const;
  // Hands leadership over, flushes, ends; at most about 5 s. Thread-safe, once.
  void Stop();

 private:
  struct Parts;
  explicit Server(std::unique_ptr<Parts> parts);
  const std::unique_ptr<Parts> parts_;
};

}  // namespace kvd::server
