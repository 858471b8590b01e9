// `kvd demo`: a temporary cluster with sample data, and a shell for trying it.
#pragma once

#include <string>
#include <vector>

namespace kvd::demo {

// `arguments` are those after "demo". Returns the exit code. Requires: the process has one thread.
int RunDemo(const std::vector<std::string>& arguments);

}  // namespace kvd::demo
