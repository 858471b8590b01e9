// Warns that a copy of the data was made during an unfinished import or restore.
#pragma once

#include <iostream>
#include <set>
#include <string>

#include "proto/types/table_descriptor.h"

namespace kvd::kvctl {

// Prints a line to standard error for each unfinished operation. `copy` is "backup" or "export".
inline void WarnOfIncompleteTables(const TableCatalog& catalog, const char* copy) {
  std::set<std::string> operations;
  for (const auto& [prefix, descriptor] : catalog)
    operations.insert(descriptor.pending.begin(), descriptor.pending.end());
  for (const std::string& operation : operations) {
    std::cerr << "kvctl: warning: the " << operation << " is in progress or was interrupted: this "
              << copy << " has only the keys that it had written\n";
  }
}

}  // namespace kvd::kvctl
