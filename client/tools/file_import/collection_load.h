// Stores any number of records in a collection, with their index entries, by one bulk change. See
// docs/internals/collections.md. Used by one thread.
#pragma once

#include <string>
#include <string_view>

#include "client/lib/bulk/row_sorter.h"
#include "kvd/bulk.h"
#include "proto/collection/keys.h"

namespace kvd::files {

class CollectionLoad {
 public:
  // With `replace`, the commit deletes all other records. `id_field` names the source of the IDs in
  // errors. Requires: the collection's name is valid.
  CollectionLoad(collections::Keys keys, bool replace, std::string id_field);

  // Keeps the record in temporary storage. `place` identifies it in errors, as in "line 7".
  absl::Status Add(const std::string& place, std::string_view id, std::string_view json);
  // Other writes to the collection wait until it returns. INVALID_ARGUMENT for an invalid record or
  // a repeated ID, and ALREADY_EXISTS for a unique violation; otherwise as BulkWriter::Commit.
  // Sets the ranges, the kind and `exclusive` of the options.
  absl::StatusOr<BulkResult> Commit(Client* client, Bulk* bulk, BulkOptions options);

  uint64_t records() const { return count_; }

 private:
  class Attempt;

  const collections::Keys keys_;
  const bool replace_;
  const std::string id_field_;
  client::RowSorter records_;  // by ID, and then in the order of Add
  uint64_t count_ = 0;
};

}  // namespace kvd::files
