#include "mapreduce/sql/expression/evaluator.h"

#include <algorithm>
#include <numeric>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/values/order.h"

namespace kvd::sql {
namespace {

using Kind = Expression::Kind;
// Ascending row numbers of a batch.
using RowNumbers = std::span<const uint32_t>;

int CompareQuickly(Type type, const Value& a, const Value& b) {
  bool integers = a.form == Value::Form::kInline && b.form == Value::Form::kInline &&
                  a.scale == b.scale && type != Type::kDouble && type != Type::kInterval;
  if (!integers) return type == Type::kText ? a.bytes().compare(b.bytes()) : Compare(type, a, b);
  return static_cast<int>(a.integer > b.integer) - static_cast<int>(a.integer < b.integer);
}

}  // namespace

// Computes its values only for the selected rows, so that CASE can guard a failing operation.
class Evaluator::Node {
 public:
  explicit Node(ExpressionPtr expression) : expression_(std::move(expression)) {
    for (const ExpressionPtr& argument : expression_->arguments) {
      if (expression_->kind != Kind::kInList || children_.empty()) {
        children_.emplace_back(argument);
      } else if (argument->value.is_null()) {
        list_has_null_ = true;
      } else {
        list_.push_back(argument->constant());
      }
    }
    std::sort(list_.begin(), list_.end(),
              [this](const Value& a, const Value& b) { return Compare(operand_type(), a, b) < 0; });
  }

  const Value* Evaluate(const Batch& batch, RowNumbers rows, Context& context) {
    if (expression_->kind == Kind::kColumn) return batch.columns[expression_->number];
    if (out_.size() < batch.rows) out_.resize(batch.rows, expression_->constant());
    switch (expression_->kind) {
      case Kind::kCall: EvaluateCall(batch, rows, context); break;
      case Kind::kCompare: EvaluateCompare(batch, rows, context); break;
      case Kind::kAnd:
      case Kind::kOr: EvaluateConnective(batch, rows, context); break;
      case Kind::kCase: EvaluateCase(batch, rows, context); break;
      case Kind::kCoalesce: EvaluateCoalesce(batch, rows, context); break;
      case Kind::kNot:
      case Kind::kIsNull:
      case Kind::kInList: EvaluateTest(batch, rows, context); break;
      case Kind::kConstant:
      case Kind::kColumn: break;
    }
    return out_.data();
  }

 private:
  Type operand_type() const { return expression_->arguments[0]->type; }

  // False: the context has failed, and the arguments must not be read.
  bool EvaluateArguments(const Batch& batch, RowNumbers rows, Context& context) {
    columns_.clear();
    for (Node& child : children_) columns_.push_back(child.Evaluate(batch, rows, context));
    return !context.failed();
  }

  void EvaluateCall(const Batch& batch, RowNumbers rows, Context& context) {
    if (!EvaluateArguments(batch, rows, context)) return;
    const Function& function = *expression_->function;
    list_.resize(columns_.size());
    Call call{list_, context, cache_};
    for (uint32_t row : rows) {
      bool has_null = false;
      for (size_t i = 0; i < columns_.size(); ++i) {
        list_[i] = columns_[i][row];
        has_null |= list_[i].is_null();
      }
      out_[row] = has_null && function.strict ? Value() : function.kernel(call);
      if (context.arena.used_bytes() > kBatchArenaBytesMax) {
        context.Fail(absl::StrCat("the results of ", function.name, " for ", batch.rows,
                                  " rows exceed ", kBatchArenaBytesMax >> 20,
                                  " MiB, the limit for a batch"));
      }
      if (context.failed()) return;
    }
  }

  void EvaluateCompare(const Batch& batch, RowNumbers rows, Context& context) {
    if (!EvaluateArguments(batch, rows, context)) return;
    Type type = operand_type();
    uint32_t outcomes = expression_->number;
    const Value *left = columns_[0], *right = columns_[1];
    for (uint32_t row : rows) {
      if (left[row].is_null() || right[row].is_null()) {
        out_[row] = Value();
        continue;
      }
      int order = CompareQuickly(type, left[row], right[row]);
      uint32_t outcome = kLess << (static_cast<int>(order >= 0) + static_cast<int>(order > 0));
      out_[row] = Value::Boolean((outcomes & outcome) != 0);
    }
  }

  void EvaluateConnective(const Batch& batch, RowNumbers rows, Context& context) {
    bool decisive = expression_->kind == Kind::kOr;
    open_.assign(rows.begin(), rows.end());
    for (uint32_t row : rows) out_[row] = Value::Boolean(!decisive);
    for (Node& child : children_) {
      const Value* values = child.Evaluate(batch, open_, context);
      if (context.failed()) return;
      // Without a branch on the value, which the processor could not predict.
      size_t still_open = 0;
      for (uint32_t row : open_) {
        const Value& value = values[row];
        bool decides = !value.is_null() && (value.integer != 0) == decisive;
        out_[row].integer = static_cast<int64_t>(decides == decisive);
        out_[row].form = decides || value.is_null() ? value.form : out_[row].form;
        open_[still_open] = row;
        still_open += static_cast<size_t>(!decides);
      }
      open_.resize(still_open);
    }
  }

  void EvaluateCase(const Batch& batch, RowNumbers rows, Context& context) {
    auto take = [&](Node& result, RowNumbers chosen) {
      const Value* values = result.Evaluate(batch, chosen, context);
      for (uint32_t row : chosen) out_[row] = values[row];
    };
    open_.assign(rows.begin(), rows.end());
    for (size_t i = 0; i + 1 < children_.size(); i += 2) {
      const Value* conditions = children_[i].Evaluate(batch, open_, context);
      if (context.failed()) return;
      chosen_.clear();
      std::erase_if(open_, [&](uint32_t row) {
        if (conditions[row].is_true()) chosen_.push_back(row);
        return conditions[row].is_true();
      });
      take(children_[i + 1], chosen_);
    }
    take(children_.back(), open_);
  }

  void EvaluateCoalesce(const Batch& batch, RowNumbers rows, Context& context) {
    open_.assign(rows.begin(), rows.end());
    for (Node& child : children_) {
      const Value* values = child.Evaluate(batch, open_, context);
      if (context.failed()) return;
      std::erase_if(open_, [&](uint32_t row) { return !(out_[row] = values[row]).is_null(); });
    }
  }

  void EvaluateTest(const Batch& batch, RowNumbers rows, Context& context) {
    if (!EvaluateArguments(batch, rows, context)) return;
    Kind kind = expression_->kind;
    for (uint32_t row : rows) {
      const Value& operand = columns_[0][row];
      if (kind == Kind::kIsNull) {
        out_[row] = Value::Boolean(operand.is_null());
      } else if (operand.is_null()) {
        out_[row] = Value();
      } else {
        out_[row] = kind == Kind::kNot ? Value::Boolean(!operand.is_true()) : FindInList(operand);
      }
    }
  }

  Value FindInList(const Value& operand) const {
    bool found = std::binary_search(list_.begin(), list_.end(), operand,
                                    [type = operand_type()](const Value& a, const Value& b) {
                                      return CompareQuickly(type, a, b) < 0;
                                    });
    return !found && list_has_null_ ? Value() : Value::Boolean(found);
  }

  ExpressionPtr expression_;
  std::vector<Node> children_;
  std::vector<Value> out_;
  std::vector<const Value*> columns_;  // of the arguments
  std::vector<Value> list_;            // kInList: the sorted constants; kCall: one row's arguments
  bool list_has_null_ = false;
  std::vector<uint32_t> open_;
  std::vector<uint32_t> chosen_;
  std::shared_ptr<void> cache_;
};

Evaluator::Evaluator(ExpressionPtr expression)
    : root_(std::make_unique<Node>(std::move(expression))) {}
Evaluator::Evaluator(Evaluator&&) noexcept = default;
Evaluator::~Evaluator() = default;

const Value* Evaluator::Evaluate(const Batch& batch, Context& context) {
  if (all_rows_.size() < batch.rows) {
    all_rows_.resize(batch.rows);
    std::iota(all_rows_.begin(), all_rows_.end(), 0);
  }
  return root_->Evaluate(batch, RowNumbers(all_rows_).first(batch.rows), context);
}

}  // namespace kvd::sql
