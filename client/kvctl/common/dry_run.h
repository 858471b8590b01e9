// The option --dry-run of commands that destroy data.
#pragma once

#include <algorithm>
#include <cstdint>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include "client/kvctl/common/context.h"

namespace kvd::kvctl {

// Prints the result of a dry run, such as {{"deleted", 3}}. The names are keys in JSON, and follow
// their numbers in text, with spaces for underscores.
inline void ShowDryRun(const Context& context,
                       const std::vector<std::pair<std::string, uint64_t>>& counts) {
  std::cout << (context.json() ? "{" : "dry run: ");
  for (size_t i = 0; i < counts.size(); ++i) {
    auto [name, count] = counts[i];
    if (context.json()) {
      std::cout << '"' << name << "\": " << count << ", ";
      continue;
    }
    std::ranges::replace(name, '_', ' ');
    std::cout << (i == 0 ? "" : ", ") << count << " " << name;
  }
  std::cout << (context.json() ? "\"dry_run\": true}\n" : "; nothing was changed\n");
}

}  // namespace kvd::kvctl
