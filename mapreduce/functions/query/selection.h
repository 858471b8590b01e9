// The values of some expressions, for each row that meets the parameter `where`. One thread.
//
// Rows are evaluated in batches, but the results, errors and counters are those of an evaluation
// that reads one row at a time and stops at the first error.
#pragma once

#include <functional>
#include <optional>
#include <span>

#include "mapreduce/functions/parsing/field_reader.h"
#include "mapreduce/functions/query/compiler.h"
#include "mapreduce/sql/expression/evaluator.h"
#include "mapreduce/sql/values/figures.h"

namespace kvd::mapreduce {

// where, numbers, dates, year, null.
std::vector<ParameterInfo> SelectionParameters();
// The list in a parameter; empty if that is. Notes in `p` what is wrong.
std::vector<Syntax> ListIn(ParameterReader* p, const std::string& parameter);

class Selection {
 public:
  using Compile = std::function<std::vector<Operand>(Compiler*)>;
  // Receives the values of one row. Null is empty; so is the empty text, but only it has data.
  using Take = std::function<absl::Status(const Record&, std::span<const std::string_view>)>;
  struct Failure {
    absl::Status status;
    const Record* record = nullptr;
  };

  // Notes in `p` what is wrong, as of `parameter`. `side`: see MakeFieldReader.
  Selection(ParameterReader* p, const std::string& parameter, const Compile& compile,
            const std::string& side = "");

  // Stops at the first row that is malformed, cannot be evaluated, or makes `take` fail.
  std::optional<Failure> ForRows(std::span<const Record> records, const Take& take);
  // During a call of `take`: its row, without the line end.
  std::string_view row() const { return row_; }
  // Counts the nulls of each column since the last call.
  void CountNulls(Emitter* out);
  // After the last record: see FieldReader::CountFields.
  void CountFields(Emitter* out);

 private:
  struct Column {
    std::string counter;
    std::string name;
    int64_t nulls = 0;
    int64_t saved_nulls = 0;               // when ForRows began
    std::optional<size_t> key = {};        // its position among Compiler::typed_keys()
    sql::Type type = sql::Type::kUnknown;  // of a key
    uint64_t forms = 0;      // of a key: a bit for each CellForm::number that it has had
    bool ambiguous = false;  // of a key: see CellForm
    std::optional<sql::FigureSample> sample = {};  // if it is ordered as text
    std::vector<sql::Value> cells;                 // of the batch
    std::vector<sql::Value> selected;              // of the rows in `selected_`
  };

  // Reads the next row of the open record into `fields_`, and counts its nulls.
  absl::StatusOr<bool> ReadRow();
  // For a plan without a condition whose expressions are all columns.
  std::optional<Failure> Project(std::span<const Record> records, const Take& take);
  void AddRow(const Record& record);
  void ClearBatch();
  // Evaluates the batch, passes its rows to `take` and clears it.
  std::optional<Failure> Flush(std::span<const Record> records, const Take& take);
  // Sets `selected_` and `results_` for `count` rows of the batch. False: `context_` has an error.
  bool Evaluate(size_t first, size_t count);
  // Resets the counters to the state after the first `rows` rows of `records`.
  void Recount(std::span<const Record> records, size_t rows);

  std::unique_ptr<FieldReader> reader_;
  std::vector<sql::Evaluator> expressions_;
  std::unique_ptr<sql::Evaluator> where_;  // null: no condition
  std::vector<size_t> projected_;          // the column of each expression, if Project applies
  std::vector<std::string> null_texts_;
  size_t batch_rows_max_ = 1;

  std::vector<std::string_view> fields_;
  size_t rows_flushed_ = 0;  // in this call of ForRows
  std::vector<Column> columns_;
  std::vector<const Record*> row_records_;   // for each row of the batch
  std::vector<std::string_view> row_texts_;  // likewise
  std::string_view row_;
  sql::Arena copies_;  // of the cells that are not part of their record

  sql::Context context_;
  sql::Batch batch_;
  std::vector<size_t> selected_;            // the rows of the batch that meet the condition
  std::vector<const sql::Value*> results_;  // for each expression, a value for each selected row
  std::vector<std::string_view> values_;
};

}  // namespace kvd::mapreduce
