// Builds well-typed expressions by PostgreSQL's rules for conversions and overloads, and folds
// constants. `at` is the position of an error.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "mapreduce/sql/binder/diagnostics.h"
#include "mapreduce/sql/expression/analysis.h"

namespace kvd::sql {

// An operand that BETWEEN, NULLIF or CASE repeats counts each time.
inline constexpr uint32_t kExpressionNodesMax = 5'000;

// Ends an error about a value of jsonb. A cast to text would keep the quotes of a string.
inline constexpr char kJsonHint[] =
    ": x #>> '{}' gives a JSON value as text, which can be cast, and kvctl table set-type changes "
    "the column's type";

class Typing {
 public:
  // `diagnostics` outlives it.
  Typing(Diagnostics* diagnostics, absl::TimeZone zone, int64_t now) : diagnostics_(*diagnostics) {
    context_.zone = zone;
    context_.now = now;
    context_.used_zones = &used_zones_;
  }
  Typing(const Typing&) = delete;
  Typing& operator=(const Typing&) = delete;

  // The named time zones with which constants were computed.
  const std::vector<absl::TimeZone>& used_zones() const { return used_zones_; }

  // An explicit cast.
  ExpressionPtr Cast(const Syntax& at, const ExpressionPtr& operand, Type type);
  // An implicit conversion. `use` names the place, such as "WHERE".
  ExpressionPtr Convert(const Syntax& at, const ExpressionPtr& operand, Type type,
                        std::string_view use);
  // A literal of unknown type becomes text.
  ExpressionPtr Resolve(const Syntax& at, const ExpressionPtr& operand);
  // Converts the operands to their common type.
  Expressions Unify(const Syntax& at, Expressions operands, std::string_view use);
  // Fails unless the operand's values have an order.
  ExpressionPtr Sortable(const Syntax& at, const ExpressionPtr& operand);
  // The column may hold numbers or dates, so it is ordered as text only after an explicit cast.
  void MarkUntyped(uint32_t column, const std::string& name) { untyped_[column] = name; }
  // The column has the values of `source`, and is untyped if that is.
  void InheritUntyped(uint32_t column, const Expression& source);

  // A table's column whose values may be numbers or times that its inference could not convert.
  void MarkInferredText(uint32_t column) { origins_[column] = {column}; }
  // The column has the values of `source`. InheritUntyped includes this.
  void InheritOrigins(uint32_t column, const Expression& source);
  // The operand's order matters. An explicit cast to text shows that the order of text is meant.
  void NoteOrdered(const Expression& operand) { AddOrigins(operand, &ordered_texts_); }
  // The marked columns whose values have reached NoteOrdered.
  const ColumnSet& ordered_texts() const { return ordered_texts_; }

  // A function or an operator.
  ExpressionPtr Call(const Syntax& at, std::string_view name, Expressions arguments);
  ExpressionPtr Compare(const Syntax& at, uint32_t outcomes, ExpressionPtr left,
                        ExpressionPtr right);
  // IS [NOT] DISTINCT FROM.
  ExpressionPtr CompareWithNulls(const Syntax& at, uint32_t outcomes, const ExpressionPtr& left,
                                 const ExpressionPtr& right);
  ExpressionPtr Operation(const Syntax& at, Expression::Kind kind, Expressions arguments);

 private:
  ExpressionPtr Fold(const Syntax& at, ExpressionPtr expression);
  void AddOrigins(const Expression& value, ColumnSet* origins) const;

  Diagnostics& diagnostics_;
  std::vector<absl::TimeZone> used_zones_;
  Context context_;
  std::map<uint32_t, std::string> untyped_;  // names by column
  std::map<uint32_t, ColumnSet> origins_;    // the marked columns that a column has values of
  ColumnSet ordered_texts_;
  std::map<const Expression*, ExpressionPtr>
      cast_texts_;  // the results of explicit casts from text to text
};

// The outcomes of a comparison operator; 0 for any other name.
uint32_t OutcomesOf(std::string_view name);

}  // namespace kvd::sql
