// Takes fields out of records: by number or name from CSV, JSON objects and delimited text, or the
// record's key or value as a whole. A record has a row for each line, or each JSON value; a quoted
// CSV field and a JSON value may span lines.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "mapreduce/functions/parsing/parameters.h"
#include "mapreduce/interface/function.h"

namespace kvd::mapreduce {

// Used by one thread.
class FieldReader {
 public:
  virtual ~FieldReader() = default;
  // Goes to the record's first row. The record outlives its rows.
  virtual void Open(const Record& record) = 0;
  // The next row's fields that it was made for, in their order, valid until the next call. A field
  // that is not there has data() == nullptr. False: there are no more rows. INVALID_ARGUMENT if the
  // row is malformed, as far as it had to be read: then there are no more either.
  virtual absl::StatusOr<bool> Next(std::vector<std::string_view>* fields) = 0;
  // After the task's last record: counts the rows with and without each required JSON field, so
  // that the coordinator can fail a job that names a field which no row has.
  virtual void CountFields(Emitter* /*out*/) {}
  // RestoreCounts makes CountFields ignore the rows that were read after the last SaveCounts.
  virtual void SaveCounts() {}
  virtual void RestoreCounts() {}
  // The row that Next gave, without what ends its line.
  std::string_view row() const { return row_; }

 protected:
  std::string_view row_;
};

// Where a wanted field is.
struct FieldPlace {
  enum Kind { kKey, kValue, kColumn, kNamed } kind = kColumn;
  size_t column = 0;  // kColumn, from 0
  std::string name;   // kNamed: in the first row; JSON: a pointer
  // JSON: the pointer for a name with dots, used in rows that have no field of that very name.
  std::string nested;
  std::string counted_as;  // JSON: its name in the counters of CountFields; empty: not counted
};

// Whether any field has to be looked for in the value; else the whole value is one row.
bool ReadsRows(const std::vector<FieldPlace>& places);

// format, delimiter, columns, header, types, optional: what a function that reads fields takes
// beside the fields' names.
std::vector<ParameterInfo> FieldParameters();

// The same for each side of a join: left-format, right-format and so on.
std::vector<ParameterInfo> SideParameters();

struct WantedField {
  std::string parameter;  // that names it
  // A number from 1, a name among `columns` or of the header (CSV and delimited), a name or a JSON
  // pointer beginning with / (JSON), @key or @value.
  std::string name;
  bool required = true;  // a JSON field must be in some row, unless the parameter optional has it
};
// `side`: "left-" or "right-", whose parameters go before those for both. Notes in `p` what is
// wrong.
std::unique_ptr<FieldReader> MakeFieldReader(ParameterReader* p,
                                             const std::vector<WantedField>& fields,
                                             const std::string& side = "");

// Of rows that are lines with a delimiter between fields. `quotes`: as RFC 4180 has them.
// `header`: the first row names the fields.
std::unique_ptr<FieldReader> MakeColumnReader(std::vector<FieldPlace> places, char delimiter,
                                              bool quotes, bool header);
// Of rows that are JSON values.
std::unique_ptr<FieldReader> MakeJsonReader(std::vector<FieldPlace> places);

}  // namespace kvd::mapreduce
