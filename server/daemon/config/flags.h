// The command line of kvd, and its configuration file.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "server/daemon/config/server_options.h"
#include "server/daemon/monitoring/logging.h"

namespace kvd::server {

struct Flags {
  ServerOptions server;
  LogOptions log;
  std::vector<std::string> warnings;
  bool found = false;
  std::string text;  // of --help or --version: to be printed in place of a start
};

absl::StatusOr<Flags> ParseFlags(int argc, char** argv);

}  // namespace kvd::server
