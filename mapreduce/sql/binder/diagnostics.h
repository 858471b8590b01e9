// The first error of a statement. Binding continues after it with placeholders, and its result is
// discarded.
#pragma once

#include <string_view>

#include "absl/status/status.h"
#include "mapreduce/sql/expression/expression.h"
#include "mapreduce/sql/parser/syntax_tree.h"

namespace kvd::sql {

class Diagnostics {
 public:
  // `text` outlives it.
  explicit Diagnostics(std::string_view text) : text_(text) {}

  // Returns a NULL of unknown type, as the placeholder.
  ExpressionPtr Fail(const Syntax& at, std::string_view message);
  // "`feature` is not supported".
  ExpressionPtr Refuse(const Syntax& at, std::string_view feature, std::string_view hint = "");
  // Refuses a node by the SQL name of its kind.
  ExpressionPtr RefuseNode(const Syntax& node);

  bool failed() const { return !status_.ok(); }
  const absl::Status& status() const { return status_; }

 private:
  const std::string_view text_;
  absl::Status status_;
};

}  // namespace kvd::sql
