// Rows of numbers in a small text file of the data directory: a row a line, numbers apart by a
// space, and last the checksum (crc32c, decimal) of the lines before it.
//
//   COUNTS   store, the highest count of its log syncs that was heard, its life:
//   raft/transport/store_copies.h ASIDE    group, replica, milliseconds since the Unix epoch at
//   which it is erased: server/cluster/replicas/groups.h
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"

namespace kvd::server {

using NumberRows = std::vector<std::vector<uint64_t>>;

std::string FormatNumbers(const NumberRows& rows);
// Nothing if the text is damaged, or a row has another number of numbers than `columns`.
std::optional<NumberRows> ParseNumbers(const std::string& text, size_t columns);

// Durable when it returns.
absl::Status WriteNumbers(const std::string& directory, const std::string& name,
                          const NumberRows& rows);
// Empty if there is no such file, or it is damaged.
NumberRows ReadNumbers(const std::string& directory, const std::string& name, size_t columns);

}  // namespace kvd::server
