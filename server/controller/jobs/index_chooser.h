// Chooses the index through which a query reads a collection, by counting entries. Lives on the
// store's loop.
#pragma once

#include <cstdint>
#include <functional>

#include "mapreduce/sql/compiler.h"
#include "server/cluster/jobs/table_reader.h"

namespace kvd::node {

// Reads the definition, the repair mark and the entries at `at`. `scan_bytes` is the size of the
// records that a scan would read. A read that fails results in a scan. `execute` must respond
// later, not within the call.
void ChooseIndex(ExecuteRequest execute, sql::RecordFilter filter, uint64_t scan_bytes,
                 Timestamp at, std::function<void(sql::IndexChoice)> done);

}  // namespace kvd::node
