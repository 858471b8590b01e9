// Finds out whether files can be ingested into a range without a compaction, as for a new replica.
#pragma once

#include <rocksdb/db.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kvd::storage {

// The keys in [begin, end), if there are only a few, and neither deleted data nor a compaction
// would keep new files out of the lower levels. Flushes, and waits for the disk.
std::optional<std::vector<std::string>> KeysOfUnusedRange(rocksdb::DB* db, std::string_view begin,
                                                          std::string_view end);

}  // namespace kvd::storage
