// Infers the column types of the rows that are added to one table, and checks the rows against the
// declared types. Pure; used by one thread.
#pragma once

#include <array>
#include <bitset>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/status/statusor.h"
#include "client/tools/types/cell_kind.h"
#include "mapreduce/sql/values/context.h"
#include "proto/types/table_descriptor.h"

namespace kvd::tables {

// Further fields of JSON, and fields with longer or empty names, do not become columns.
inline constexpr size_t kJsonColumnsMax = 500;
inline constexpr size_t kJsonNameBytesMax = 255;

struct TypedRow {
  std::span<const std::string> cells;  // of CSV: one for each column
  const JsonRow* json = nullptr;       // of JSON
  std::string_view text;               // of JSON
  // For notes: a file and a line, or a key and 0.
  std::string_view source;
  uint64_t line = 0;
};

class TypeInference {
 public:
  // `table` has the format csv or json, and its declared types apply to the rows. `declarations`
  // come from MatchColumns, and override them.
  TypeInference(const TableDescriptor& table, std::vector<ColumnType> declarations);

  enum class Outcome { kSameTypes, kNewTypes, kRejected };
  // A row that does not fit a declared type is rejected, sets `*fault` and changes nothing.
  // kNewTypes: types() may have changed.
  Outcome Add(const TypedRow& row, std::string* fault);

  // Of the added rows alone. Empty if a JSON row was not an object.
  std::vector<ColumnType> types() const;
  // Of a table that keeps rows of the types `stored`, and has the added rows too.
  // FAILED_PRECONDITION if either kind of rows may not fit a type declared for the other.
  absl::StatusOr<std::vector<ColumnType>> TypesWith(const std::vector<ColumnType>& stored) const;

  // Lines for the user about the change from the types `before`, of the rows that the table has
  // kept, to the types `after`. `remedy` precedes NAME=TYPE in the advice.
  std::vector<std::string> Notes(const std::vector<ColumnType>& before,
                                 const std::vector<ColumnType>& after,
                                 const std::string& remedy) const;

 private:
  using Kinds = std::bitset<kCellKinds>;
  struct Column {
    std::string name;
    std::optional<sql::Type> declared;
    Kinds fitting;  // kinds that need no check against the declared type
    std::array<uint64_t, kCellKinds> counts = {};
    // The first value of each kind, with its place, in the order of the rows.
    std::vector<std::pair<CellKind, std::string>> examples;
  };

  Column NewColumn(const std::string& name) const;
  Kinds KindsHeldBy(const std::string& type) const;
  // Empty if the column has no values.
  std::string InferredType(const Column& column) const;
  Outcome AddCells(const TypedRow& row, std::string* fault);
  Outcome AddMembers(const TypedRow& row, std::string* fault);
  bool FitsMembers(const TypedRow& row, std::string* fault);
  // Null if the field does not become a column. `*added` is set if the column is new.
  Column* ColumnOfField(const std::string& name, size_t position, bool* added);
  // Records the first value of a kind. False for NULL, which affects no type.
  static bool AddExample(CellKind kind, std::string_view text, const TypedRow& row, Column* column);
  // Moves the error of a check against the column's declared type, if any, to `*fault`.
  bool TakeError(const Column& column, std::string* fault);
  absl::Status Declare(const std::vector<ColumnType>& stored, std::vector<ColumnType>* types) const;
  std::string FirstMisfit(const Column& column, const std::string& type) const;
  // The value with which a column of the type `from` reaches the type `to`.
  std::string FirstWidening(const Column& column, std::string from, const std::string& to) const;
  std::string OutlierNote(const Column& column, const std::string& remedy) const;

  const TableLayout layout_;
  const std::vector<ColumnType> declarations_;
  std::vector<ColumnType> declared_;  // by the table or by `declarations_`
  std::vector<Column> columns_;
  std::vector<size_t> checked_;  // of CSV: the positions of the declared columns
  sql::Context context_;

  // Of JSON.
  absl::flat_hash_map<std::string, Column> declared_fields_;
  absl::flat_hash_map<std::string, size_t> positions_;  // in `columns_`
  absl::flat_hash_set<std::string> known_;              // fields that are exempt from the limits
  std::string omitted_field_;                           // the first one, quoted
  std::string non_object_;                              // the place of the first such row
};

}  // namespace kvd::tables
