// A note in each sorted file of the state: from which safe point on a compaction of this file alone
// drops rows. Without it a nearly full disk's files would be rewritten again and again for nothing.
#pragma once

#include <rocksdb/table_properties.h>

#include <functional>
#include <memory>

#include "proto/foundation/base/ids.h"
#include "proto/types/timestamp.h"

namespace kvd::storage {

// Of the database's options.
std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> NewGarbageNotes();

// Whether something can go. True for files of versions that wrote no note.
bool HoldsGarbage(const rocksdb::TableProperties& file,
                  const std::function<Timestamp(GroupId)>& safe_point);

}  // namespace kvd::storage
