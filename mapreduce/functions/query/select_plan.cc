#include "mapreduce/functions/query/select_plan.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "mapreduce/functions/query/number_conversions.h"

namespace kvd::mapreduce {
namespace {

// An item of `select`.
struct Item {
  enum class Kind { kKey, kCount, kDistinct, kSum, kAverage, kMin, kMax, kPercentile, kTop };
  Kind kind = Kind::kKey;
  double constant = 0;          // kPercentile: the percentage; kTop: the number of rows
  std::vector<Operand> inputs;  // one; kTop also has the labels
};

double ConstantOf(const Syntax& syntax, double least, double most, Compiler* compiler) {
  double value = NAN;
  if (syntax.kind == Syntax::Kind::kNumber && absl::SimpleAtod(syntax.text, &value) &&
      value >= least && value <= most)
    return value;
  compiler->Wrong(absl::StrCat(syntax.name, " must be a number from ", least, " to ", most));
  return least;
}

Item CompileItem(const Syntax& syntax, Compiler* compiler) {
  using Kind = Item::Kind;
  const std::vector<Syntax>& of = syntax.arguments;
  auto is = [&](const char* name, size_t arguments) {
    return syntax.kind == Syntax::Kind::kCall && syntax.text == name && of.size() == arguments;
  };
  if (is("count", 0)) return {Kind::kCount, 0, {compiler->Any({Syntax::Kind::kText, "1"})}};
  if (is("count", 1)) return {Kind::kCount, 0, {compiler->Any(of[0])}};
  if (is("distinct", 1)) return {Kind::kDistinct, 0, {compiler->Value(of[0])}};
  if (is("sum", 1)) return {Kind::kSum, 0, {compiler->Number(of[0])}};
  if (is("avg", 1)) return {Kind::kAverage, 0, {compiler->Number(of[0])}};
  if (is("median", 1)) return {Kind::kPercentile, 50, {compiler->Number(of[0])}};
  // From 1: 0.95 is most often meant as 95.
  if (is("percentile", 2))
    return {Kind::kPercentile, ConstantOf(of[1], 1, 100, compiler), {compiler->Number(of[0])}};
  if (is("min", 1) || is("max", 1)) {
    Operand input = compiler->Any(of[0]);
    if (input.type == Operand::Type::kCell) input = compiler->Number(of[0]);
    return {is("min", 1) ? Kind::kMin : Kind::kMax, 0, {input}};
  }
  if (!is("top", std::max<size_t>(of.size(), 2))) return {Kind::kKey, 0, {compiler->Key(syntax)}};
  Item top{Kind::kTop, ConstantOf(of[0], 1, 10'000, compiler), {compiler->Number(of[1])}};
  for (size_t i = 2; i < of.size(); ++i) top.inputs.push_back(compiler->Any(of[i]));
  return top;
}

class SelectPlanner {
 public:
  explicit SelectPlanner(const std::vector<Item>& items) {
    for (const Item& item : items) {
      if (item.kind == Item::Kind::kKey) plan_.inputs.push_back(item.inputs[0]);
    }
    plan_.keys = plan_.inputs.size();
    for (const Item& item : items) AddOperators(item);
    next_ordered_ = plan_.keys + plan_.aggregation.accumulators.size();
    for (size_t i = 0; i < items.size(); ++i) AddOutputs(items[i], plan_.subtotals[i]);
  }
  SelectPlan Take() { return std::move(plan_); }

 private:
  using Accumulate = sql::Accumulator::Kind;

  static sql::ExpressionPtr Column(sql::Type type, size_t number) {
    return sql::MakeColumn(type, static_cast<uint32_t>(number));
  }

  size_t AddAccumulator(Accumulate kind, sql::ExpressionPtr argument) {
    plan_.aggregation.accumulators.push_back({kind, std::move(argument)});
    return plan_.aggregation.accumulators.size() - 1;
  }

  void AddOrdered(sql::OrderedAggregate::Kind kind, const sql::ExpressionPtr& argument,
                  double parameter, size_t count) {
    plan_.aggregation.ordered.push_back(
        {kind,
         argument,
         {{argument}},
         sql::MakeConstant(sql::Type::kDouble, sql::Value::Double(parameter)),
         static_cast<uint32_t>(count)});
  }

  // The greatest numbers come first, and equal numbers are ordered by their cells.
  void AddTop(const sql::Expressions& cells, double rows) {
    sql::ShuffleSink& top = plan_.top.emplace();
    top.keys.push_back({NumericOfText(cells[0]), {.descending = true}});
    for (const sql::ExpressionPtr& cell : cells) top.keys.push_back({cell, {.nulls_first = true}});
    top.columns = cells;
    top.limit = static_cast<uint64_t>(rows);
  }

  void AddOperators(const Item& item) {
    using enum Item::Kind;
    SelectPlan::Subtotal& subtotal = plan_.subtotals.emplace_back();
    if (item.kind == kKey) return;
    sql::Expressions cells;
    for (const Operand& input : item.inputs) {
      cells.push_back(Column(sql::Type::kText, plan_.inputs.size() - plan_.keys));
      plan_.inputs.push_back(input);
    }
    const sql::ExpressionPtr cell = cells[0];
    const size_t count = subtotal.count.emplace(AddAccumulator(Accumulate::kCount, cell));
    if (item.kind == kSum || item.kind == kAverage) {
      subtotal.value = AddAccumulator(Accumulate::kSum, NumericOfText(cell));
    } else if (item.kind == kMin || item.kind == kMax) {
      // The result is the text of the cell, such as 1.50 or 1e3.
      subtotal.is_number_key = item.inputs[0].type == Operand::Type::kNumber;
      subtotal.value = AddAccumulator(item.kind == kMin ? Accumulate::kMin : Accumulate::kMax,
                                      subtotal.is_number_key ? NumberKeyOfText(cell) : cell);
    } else if (item.kind == kDistinct) {
      AddOrdered(sql::OrderedAggregate::Kind::kCountDistinct, cell, 0, count);
    } else if (item.kind == kPercentile) {
      AddOrdered(sql::OrderedAggregate::Kind::kPercentage, DoubleOfText(cell), item.constant,
                 count);
    } else if (item.kind == kTop) {
      AddTop(cells, item.constant);
    }
  }

  void AddOutputs(const Item& item, const SelectPlan::Subtotal& subtotal) {
    using enum sql::Type;
    const size_t count = plan_.keys + subtotal.count.value_or(0);
    const size_t value = plan_.keys + subtotal.value.value_or(0);
    auto add = [this](sql::ExpressionPtr text) { plan_.outputs.push_back(std::move(text)); };
    switch (item.kind) {
      case Item::Kind::kKey: return add(Column(kText, next_key_++));
      case Item::Kind::kCount: return add(TextOfNumeric(Column(kBigint, count)));
      case Item::Kind::kDistinct: return add(TextOfNumeric(Column(kBigint, next_ordered_++)));
      case Item::Kind::kSum: return add(TextOfNumeric(Column(kNumeric, value)));
      case Item::Kind::kAverage:
        return add(TextOfMean(Column(kNumeric, value), Column(kBigint, count)));
      case Item::Kind::kMin:
      case Item::Kind::kMax:
        return add(subtotal.is_number_key ? TextOfNumberKey(Column(kText, value))
                                          : Column(kText, value));
      case Item::Kind::kPercentile: return add(TextOfDouble(Column(kDouble, next_ordered_++)));
      case Item::Kind::kTop: break;
    }
    const sql::Aggregation& aggregation = plan_.aggregation;
    const size_t first = plan_.keys + aggregation.accumulators.size() + aggregation.ordered.size();
    for (size_t i = 0; i < item.inputs.size(); ++i) add(Column(kText, first + i));
  }

  SelectPlan plan_;
  size_t next_key_ = 0;
  size_t next_ordered_ = 0;
};

}  // namespace

SelectPlan SelectPlan::Compile(const std::vector<Syntax>& items, Compiler* compiler) {
  std::vector<Item> compiled;
  compiled.reserve(items.size());
  for (const Syntax& syntax : items) compiled.push_back(CompileItem(syntax, compiler));
  if (items.empty()) compiler->Wrong("it must name a column or an aggregate");
  if (std::ranges::count(compiled, Item::Kind::kTop, &Item::kind) > 1)
    compiler->Wrong("a query has at most one top");
  return SelectPlanner(compiled).Take();
}

}  // namespace kvd::mapreduce
