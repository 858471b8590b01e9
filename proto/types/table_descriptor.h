// Table descriptors: the format and the columns of the rows under a prefix. Pure.
//
// The descriptor of PREFIX is the value of the key .kvd/tables/PREFIX, a row of CSV:
//
//   descriptor = layout | "incomplete" "," layout (one field) operation*
//   layout     = format delimiter column*
//
// A row is described by the descriptor with the longest prefix that matches its key. Versions that
// know no incomplete descriptors see an unknown format, and refuse it.
//
// Earlier versions would read further fields as columns, so the types of the columns have a key of
// their own, directly behind the descriptor's key (see TypesKey):
//
//   stored types = format "," types
//   types        = (name type ("declared" | "inferred" | "empty"))*
//
// The rules by which imports convert the cells of CSV files have a further key (see RulesKey).
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "proto/types/key_range.h"

namespace kvd {

inline constexpr std::string_view kDescriptorPrefix = ".kvd/tables/";
inline constexpr std::string_view kTypesSuffix{"\0types", 6};
inline constexpr std::string_view kRulesSuffix{"\0rules", 6};
static_assert(kRulesSuffix.size() == kTypesSuffix.size());

// The longest identifier that SQL is certain to receive whole. The parser truncates identifiers to
// 63 bytes at the boundary of a UTF-8 character, so one of 60 bytes or more may have been longer.
inline constexpr size_t kSqlNameBytesMax = 59;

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
  bool empty = false;     // no row has a value yet: the type is text until an import finds one

  bool operator==(const ColumnType&) const = default;
};

struct TableDescriptor {
  TableLayout layout;
  // Imports and restores that have begun to replace the rows and have not finished.
  std::set<std::string> pending;
  // In the order of the columns. Empty: unknown, as for a table that an earlier version imported.
  std::vector<ColumnType> types = {};
  // Of the import that created a CSV table; see EncodeRules in the client. Stores do not read them.
  std::string rules = {};

  bool operator==(const TableDescriptor&) const = default;
};

// Descriptors by prefix.
using TableCatalog = std::map<std::string, TableDescriptor>;

// The values of keys under kDescriptorPrefix. Nothing: the key is deleted, or does not exist.
using DescriptorRows = std::map<std::string, std::optional<std::string>>;

// A key range whose rows all have the same descriptor.
struct TablePart {
  KeyRange range;
  bool described = false;  // false: `prefix` and `descriptor` are empty
  std::string prefix;
  TableDescriptor descriptor;
  bool has_rows = true;  // false only if a reader has found the range empty
};

// Without the types and the rules.
std::string EncodeDescriptor(const TableDescriptor& descriptor);
// A malformed value gives a descriptor that CheckValid refuses, and that encodes to the same bytes.
TableDescriptor DecodeDescriptor(std::string_view value);
std::string EncodeTypes(const std::vector<ColumnType>& types);
// Empty if the value is malformed.
std::vector<ColumnType> DecodeTypes(std::string_view value);
// The keys to write in one atomic step, so that the table has this descriptor with its types and
// rules, or no descriptor.
DescriptorRows EncodeTable(std::string_view prefix,
                           const std::optional<TableDescriptor>& descriptor);
// The inverse of EncodeTable, for any number of tables. Ignores types that do not match their
// descriptor, which an earlier version may have replaced.
TableCatalog DecodeCatalog(const DescriptorRows& rows);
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
inline std::string TypesKey(std::string_view prefix) {
  return DescriptorKey(prefix).append(kTypesSuffix);
}
inline bool IsTypesKey(std::string_view key) {
  return key.starts_with(kDescriptorPrefix) && key.ends_with(kTypesSuffix);
}
inline std::string RulesKey(std::string_view prefix) {
  return DescriptorKey(prefix).append(kRulesSuffix);
}
// Whether it is a key of types or of rules, which accompany a descriptor.
inline bool IsDetailKey(std::string_view key) {
  return IsTypesKey(key) || (key.starts_with(kDescriptorPrefix) && key.ends_with(kRulesSuffix));
}
// The inverse of DescriptorKey, TypesKey and RulesKey. Requires: `key` starts with
// kDescriptorPrefix.
std::string_view TableOfKey(std::string_view key);
// The keys of the descriptors whose prefixes lie in `range`. The other descriptors of its rows are
// those of the prefixes of `range.start`.
KeyRange DescriptorKeys(const KeyRange& range);

// The narrowest type that holds the values of two inferred types in a table of this format.
std::string WiderType(std::string_view format, const std::string& a, const std::string& b);
// The types of `table` after it has received rows of the same layout, which had the types `added`.
// Inferred types are widened, and become unknown if `added` is empty. Declared types stay.
std::vector<ColumnType> CombineTypes(const TableDescriptor& table,
                                     const std::vector<ColumnType>& added);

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
