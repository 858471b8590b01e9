// The values of some expressions, for each row that meets the parameter `where`. One thread.
#pragma once

#include <optional>

#include "mapreduce/functions/parsing/field_reader.h"
#include "mapreduce/functions/query/expression.h"

namespace kvd::mapreduce {

// where, numbers, dates, year, null.
std::vector<ParameterInfo> SelectionParameters();
// The list in a parameter; empty if that is. Notes in `p` what is wrong.
std::vector<Syntax> ListIn(ParameterReader* p, const std::string& parameter);

class Selection {
 public:
  using Compile = std::function<std::vector<Expression>(Compiler*)>;
  using Take = std::function<absl::Status(std::span<const std::string> values)>;

  // Notes in `p` what is wrong, as of `parameter`. `side`: see MakeFieldReader.
  Selection(ParameterReader* p, const std::string& parameter, const Compile& compile,
            const std::string& side = "");

  absl::Status ForRows(const Record& record, const Take& take);
  // Counts the nulls of each column since the last call.
  void CountNulls(Emitter* out);
  // After the last record: see FieldReader::CountFields.
  void CountFields(Emitter* out) { reader_->CountFields(out); }

 private:
  std::unique_ptr<FieldReader> reader_;
  std::vector<Expression> expressions_;
  std::optional<Expression> where_;
  std::vector<std::string> null_texts_;
  std::vector<std::pair<std::string, int64_t>> nulls_;  // a counter for each field
  RowInHand row_;
  std::vector<std::string> values_;
};

}  // namespace kvd::mapreduce
