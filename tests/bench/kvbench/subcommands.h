// The subcommands of kvbench. Each takes the arguments from its name on, and returns the exit code.
#pragma once

namespace kvd::bench {

namespace endurance {
int Main(int argc, char** argv);
}
namespace flood {
int Main(int argc, char** argv);
}
namespace leases {
int Main(int argc, char** argv);
}
namespace moves {
int Main(int argc, char** argv);
}
namespace neighbours {
int Main(int argc, char** argv);
}
namespace quiet {
int Main(int argc, char** argv);
}
namespace requests {
// Runs if no subcommand is named. `footer` ends its help.
int Main(int argc, char** argv, const char* footer);
}  // namespace requests
namespace transactions {
int Main(int argc, char** argv);
}
namespace watches {
int Main(int argc, char** argv);
}

}  // namespace kvd::bench
