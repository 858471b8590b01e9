// Reads the end of an etcd member's write-ahead log. Numbers are little-endian:
//
//   name    = sequence (16 hexadecimal digits) "-" index of the next entry (16 digits) ".wal"
//   file    = frame*, then zeros or the end of the file
//   frame   = record_size:7 padding_size:1 (its low 3 bits) record padding
//   record  = a message with the type in field 1, the CRC-32C of all data so far in 2, data in 3
//
// A later entry replaces the entries from its index on.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/statusor.h"

namespace kvd::etcd_import {

// The data of each entry, by index. Empty for an entry that changes the membership.
using WalEntries = std::map<uint64_t, std::string>;

// Returns all entries above index `applied`, committed or not: a member records the commit index
// only after clients have had their responses. NOT_FOUND: `directory` has no log. DATA_LOSS: the
// log is torn or corrupt, or does not continue from `applied`.
absl::StatusOr<WalEntries> ReadWalAfter(const std::string& directory, uint64_t applied);

}  // namespace kvd::etcd_import
