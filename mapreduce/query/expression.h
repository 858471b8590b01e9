// Makes functions over the fields of a row from the syntax of a query. Used by one thread.
#pragma once

#include <functional>
#include <span>

#include "mapreduce/query/cells.h"
#include "mapreduce/query/syntax.h"

namespace kvd::mapreduce {

struct RowInHand {
  std::vector<std::string_view> fields;  // as Compiler::columns() names them
  absl::Status status;                   // the first cell that could not be read
};

struct Expression {
  enum class Type { kCell, kText, kNumber, kTruth };
  Type type = Type::kCell;
  // Empty: null. A truth is "true" or "false".
  std::function<std::string(RowInHand*)> value;
};

class Compiler {
 public:
  Compiler(NumberStyle numbers, std::string dates) : numbers_(numbers), dates_(std::move(dates)) {}

  // After an error, which status() keeps, what they give must not be run.
  Expression Any(const Syntax& syntax);
  Expression Number(const Syntax& syntax);
  Expression Truth(const Syntax& syntax);
  Expression Wrong(const std::string& why);

  const absl::Status& status() const { return status_; }
  // Those that the expressions read.
  const std::vector<std::string>& columns() const { return columns_; }

 private:
  Expression AsNumber(Expression of, const std::string& name) const;
  Expression Call(const Syntax& call);
  Expression Compare(const Syntax& call);
  Expression Connect(const Syntax& call);
  Expression Match(const Syntax& call);

  const NumberStyle numbers_;
  const std::string dates_;
  std::vector<std::string> columns_;
  absl::Status status_;
};

}  // namespace kvd::mapreduce
