// Table descriptors: the format and the columns of the rows under a prefix. Pure.
//
// The descriptor of PREFIX is the value of the key .kvd/tables/PREFIX, a row of CSV:
//
//   descriptor = layout | "incomplete" "," layout (one field) operation*
//   layout     = format delimiter column*
//
// A row is described by the descriptor with the longest prefix that matches its key. Versions that
// know no incomplete descriptors see an unknown format, and refuse it.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "proto/types/key_range.h"

namespace kvd {

inline constexpr std::string_view kDescriptorPrefix = ".kvd/tables/";

struct TableLayout {
  std::string format;  // csv, json or text; empty: the rows are not a table
  char delimiter = ',';
  std::vector<std::string> columns;

  explicit operator bool() const { return !format.empty(); }
  bool operator==(const TableLayout&) const = default;
};

// The SQL type of a column of CSV, or of a top-level field of JSON.
struct ColumnType {
  std::string name;
  std::string type;       // see sql::TypeName
  bool declared = false;  // set by a user or a query; an import never changes it

  bool operator==(const ColumnType&) const = default;
};

struct TableDescriptor {
  TableLayout layout;
  // Imports and restores that have begun to replace the rows and have not finished.
  std::set<std::string> pending;
  // In the order of the columns. Empty: unknown, as for a table that an earlier version imported.
  std::vector<ColumnType> types = {};

  bool operator==(const TableDescriptor&) const = default;
};

// Descriptors by prefix.
using TableCatalog = std::map<std::string, TableDescriptor>;

// A key range whose rows all have the same descriptor.
struct TablePart {
  KeyRange range;
  bool described = false;  // false: `prefix` and `descriptor` are empty
  std::string prefix;
  TableDescriptor descriptor;
  bool has_rows = true;  // false only if a reader has found the range empty
};

std::string EncodeDescriptor(const TableDescriptor& descriptor);
// A malformed value gives a descriptor that CheckValid refuses, and that encodes to the same bytes.
TableDescriptor DecodeDescriptor(std::string_view value);
std::string EncodeTypes(const std::vector<ColumnType>& types);
// Empty if the value is malformed.
std::vector<ColumnType> DecodeTypes(std::string_view value);
// For messages: CSV with the columns "a,b".
std::string Describe(const TableLayout& layout);

// FAILED_PRECONDITION, with the remedy, if the part's descriptor is malformed.
absl::Status CheckValid(const TablePart& part);
// FAILED_PRECONDITION, with the remedy, if the part's descriptor has pending operations.
absl::Status CheckComplete(const TablePart& part);

inline KeyRange PrefixRange(const std::string& prefix) { return {prefix, PrefixEnd(prefix)}; }
inline std::string DescriptorKey(std::string_view prefix) {
  return std::string(kDescriptorPrefix).append(prefix);
}
// The keys of the descriptors whose prefixes lie in `range`. The other descriptors of its rows are
// those of the prefixes of `range.start`.
KeyRange DescriptorKeys(const KeyRange& range);

// The entry with the longest prefix of `key`; null if there is none.
const TableCatalog::value_type* FindTable(const TableCatalog& catalog, std::string_view key);
// Its layout; an empty one if there is none.
const TableLayout& LayoutAt(const TableCatalog& catalog, std::string_view key);
// Splits the range at the bounds of the catalog's prefixes. The parts are in key order.
std::vector<TablePart> SplitByTable(const TableCatalog& catalog, const KeyRange& range);
// Whether the parts differ in their layouts.
bool HasSeveralLayouts(const std::vector<TablePart>& parts);
// The zero to two ranges that remain of `range` without the keys of `removed`.
std::vector<KeyRange> Without(const KeyRange& range, const KeyRange& removed);

}  // namespace kvd
