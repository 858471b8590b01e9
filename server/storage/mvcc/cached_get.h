// Reads a key's live value through the row cache.
#pragma once

#include <optional>
#include <string_view>

#include "absl/status/statusor.h"
#include "server/storage/mvcc/mvcc_reader.h"
#include "server/storage/mvcc/row_cache.h"

namespace kvd::storage {

// As MvccReader::Get. `newest`: no version is above `at`, so what is found is taken into the cache.
// `counts`: as a hit or a miss.
absl::StatusOr<std::optional<StoredVersion>> GetThrough(RowCache* rows, const MvccReader& reader,
                                                        std::string_view user_key, Timestamp at,
                                                        bool newest, bool counts);

}  // namespace kvd::storage
