// Derives index entries from records. Pure.
#pragma once

#include <memory>

#include "client/lib/collection/collection_keys.h"
#include "kvd/collection.h"
#include "nlohmann/json_fwd.hpp"

namespace kvd::collection {

// An index's name and definition.
using NamedIndex = IndexMap::value_type;

class ParsedRecord {
 public:
  ParsedRecord(std::string_view id, std::string_view json);

  const std::string& id() const { return id_; }
  // INVALID_ARGUMENT if the record is invalid for all indexes.
  const absl::Status& status() const { return status_; }
  // The key of the record's entry. INVALID_ARGUMENT if the record is invalid for this index.
  absl::StatusOr<std::string> EntryIn(const Keys& keys, const NamedIndex& index) const;
  // The error for a unique entry that has another record's value.
  absl::Status UniqueViolation(const NamedIndex& index, std::string_view entry_value) const;

 private:
  absl::Status Parse(std::string_view json);
  absl::Status Invalid(const std::string& reason) const;

  std::string id_;
  std::shared_ptr<const nlohmann::json> json_;
  absl::Status status_;
};

// The packed form of values in an entry. INVALID_ARGUMENT if JSON has no such scalar.
absl::StatusOr<std::string> PackValues(const tuple::Tuple& values);

}  // namespace kvd::collection
