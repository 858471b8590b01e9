// Determines the column types of a table from its stored rows.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "client/tools/tables/descriptors.h"

namespace kvd::tables {

struct TypeScanOptions {
  std::string prefix;
  std::vector<ColumnType> declarations;  // as ParseDeclarations returns them
  bool infers = false;  // replace the inferred types; a table without types always gets them
  bool resets = false;  // with `infers`: replace the declared types too
  bool forces = false;  // store the types even if rows do not fit `declarations`
  std::function<void(uint64_t rows, uint64_t bytes)> progress;
};

struct TypeScanResult {
  TableDescriptor table;  // as stored
  std::vector<std::string> notes;
};

// Reads all rows of the table, except those of tables below its prefix, and stores the types. A
// prefix without a descriptor becomes a table if all its values are JSON objects.
// FAILED_PRECONDITION, with nothing changed, if a row does not fit a declaration or the table
// cannot have types. ABORTED if another writer has changed the descriptor during the scan.
absl::StatusOr<TypeScanResult> ScanTypes(Client* client, const TypeScanOptions& options);

}  // namespace kvd::tables
