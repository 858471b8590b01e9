// The key and the options of the file reader, which a table keeps from the import that created it.
#pragma once

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/tools/file_import/loader.h"
#include "client/tools/file_import/shape.h"

namespace kvd::files {

// Completes the options from the table at their prefix, and notes in `load->cells` those that a new
// table would keep. An empty column name as the key switches the table's key off. Warns of a key
// that would store the table's rows a second time.
absl::Status RecallTableOptions(Client* client, Hints* hints, LoadOptions* load);

// Warnings for a file that is read differently from the table's first one, by a guess.
std::vector<std::string> ReaderWarnings(const LoadOptions& load, const Shape& shape);

}  // namespace kvd::files
