// Derives index entries from records. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "proto/collection/definition.h"
#include "proto/collection/json.h"

namespace kvd::collections {

inline constexpr size_t kRecordBytesMax = size_t{256} << 10;
// The kind of an exclusive bulk change whose client writes the entries of its records.
inline constexpr char kLoadChangeKind[] = "collection-load";

// Null if the field is missing. If the path passes through an array, returns that array.
const JsonValue* FindField(const JsonValue* value, const std::string& path);

class Record {
 public:
  // Both strings must outlive the record.
  Record(std::string_view id, std::string_view json);

  std::string_view id() const { return id_; }
  // INVALID_ARGUMENT if the record is invalid for all indexes.
  const absl::Status& status() const { return json_.status(); }
  // Requires: status() is OK.
  const JsonValue& root() const { return json_->root(); }

  // The key of the record's entry. INVALID_ARGUMENT if the record is invalid for this index.
  absl::StatusOr<std::string> EntryIn(const Keys& keys, const NamedIndex& index) const;
  // ALREADY_EXISTS, for a unique entry that belongs to the record `owner`; empty: to no record.
  absl::Status UniqueViolation(const NamedIndex& index, std::string_view owner) const;

 private:
  absl::StatusOr<Json> Parse(std::string_view json) const;
  absl::Status Invalid(const std::string& reason) const;
  absl::Status TooLarge(const std::string& subject, size_t bytes, size_t limit) const;

  std::string_view id_;
  absl::StatusOr<Json> json_;
};

}  // namespace kvd::collections
