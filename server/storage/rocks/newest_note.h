// A note in each sorted file of the state: the highest timestamp of its versions. A search for
// recent changes skips the files whose versions are all older.
#pragma once

#include <rocksdb/table_properties.h>

#include <memory>

#include "proto/types/timestamp.h"

namespace kvd::storage {

// For the database's options.
std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> NewNewestNotes();

// True for a file without the note too: an older version of kvd has written it.
bool MayHoldVersionAbove(const rocksdb::TableProperties& file, Timestamp timestamp);

}  // namespace kvd::storage
