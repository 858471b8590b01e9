// A property of each SST file of the state: the bytes in blob files that its keys refer to, and how
// they are distributed over these keys. RocksDB's own size estimates count only SST files.
#pragma once

#include <rocksdb/table_properties.h>

#include <cstdint>
#include <memory>
#include <string_view>

namespace kvd::storage {

// For the database's options.
std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> NewBlobNotes();

// Estimates the stored bytes of the blobs that the file's keys in [begin, end) refer to. The error
// is at most two blobs plus 2% of the bytes of all the file's blobs.
uint64_t BlobBytesIn(const rocksdb::TableProperties& file, std::string_view begin,
                     std::string_view end);

}  // namespace kvd::storage
