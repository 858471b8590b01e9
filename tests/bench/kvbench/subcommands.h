// The subcommands of kvbench. Each takes the arguments from its name on, and returns the exit code.
#pragma once

namespace kvd::bench {

namespace endurance {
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
namespace transactions {
int Main(int argc, char** argv);
}
namespace watches {
int Main(int argc, char** argv);
}

}  // namespace kvd::bench
