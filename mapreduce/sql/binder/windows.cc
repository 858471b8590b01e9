#include "mapreduce/sql/binder/windows.h"

#include <algorithm>
#include <array>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"

namespace kvd::sql {
namespace {

struct WindowSignature {
  std::string_view name;
  size_t least;
  size_t most;
  const char* usage;
};

constexpr auto kWindowSignatures = std::to_array<WindowSignature>({
    {"row_number", 0, 0, ""},
    {"rank", 0, 0, ""},
    {"dense_rank", 0, 0, ""},
    {"percent_rank", 0, 0, ""},
    {"cume_dist", 0, 0, ""},
    {"ntile", 1, 1, "BUCKETS"},
    {"lag", 1, 3, "VALUE [, OFFSET [, DEFAULT]]"},
    {"lead", 1, 3, "VALUE [, OFFSET [, DEFAULT]]"},
    {"first_value", 1, 1, "VALUE"},
    {"last_value", 1, 1, "VALUE"},
    {"nth_value", 2, 2, "VALUE, N"},
});

// The frame of one row or one group of peers.
Frame FrameAt(FrameBound::Kind kind, int64_t offset = 0) {
  return {{kind, offset}, {kind, offset}};
}

bool AreSameOrNull(const ExpressionPtr& a, const ExpressionPtr& b) {
  return a == b || (a != nullptr && b != nullptr && AreSame(*a, *b));
}

bool IsSameBound(const FrameBound& a, const FrameBound& b) {
  return a.kind == b.kind && a.offset == b.offset && AreSameOrNull(a.limit, b.limit);
}

bool IsSameFunction(const WindowFunction& a, const WindowFunction& b) {
  return std::tie(a.kind, a.nth, a.accumulator) == std::tie(b.kind, b.nth, b.accumulator) &&
         AreSameOrNull(a.argument, b.argument) && IsSameBound(a.frame.start, b.frame.start) &&
         IsSameBound(a.frame.end, b.frame.end);
}

}  // namespace

bool IsWindowFunction(const std::string& name) {
  return std::ranges::count(kWindowSignatures, name, &WindowSignature::name) != 0;
}

ExpressionPtr Windows::Add(const Syntax& at, const WindowDefinition& window, AggregateCall call) {
  const Site site{at, window, std::move(call)};
  const std::string& name = site.call.name;
  if (IsAggregate(name)) return AddAggregate(site);
  const auto* known = std::ranges::find(kWindowSignatures, name, &WindowSignature::name);
  if (known == kWindowSignatures.end())
    return diagnostics_.Fail(at, name + " is neither a window function nor an aggregate function");
  const size_t count = site.call.arguments.size();
  if (count < known->least || count > known->most || site.call.star || site.call.distinct ||
      site.call.filter != nullptr || !site.call.order.empty())
    return diagnostics_.Fail(at, absl::StrCat("write ", name, "(", known->usage, ") OVER (...)"));
  if (count == 0) return AddRank(site);
  if (name == "ntile") return AddTile(site);
  return name.ends_with("_value") ? AddValue(site) : AddNeighbour(site);
}

ExpressionPtr Windows::AddAggregate(const Site& site) {
  Aggregates parts(&typing_, &catalog_, &diagnostics_);
  ExpressionPtr result = parts.Add(site.at, site.call);
  if (site.call.distinct || !parts.aggregation().ordered.empty()) {
    return diagnostics_.Refuse(
        site.at, absl::StrCat(site.call.name, site.call.distinct ? "(DISTINCT ...)" : "",
                              " as a window function"));
  }
  Expressions columns;
  for (const auto& [kind, argument] : parts.aggregation().accumulators) {
    columns.push_back(
        Column(site, {WindowFunction::Kind::kAggregate, site.window.frame, argument, 1, kind},
               catalog_.types[parts.accumulated()[columns.size()]]));
  }
  return ReplaceColumns(result, parts.accumulated(), columns);
}

ExpressionPtr Windows::AddRank(const Site& site) {
  using enum WindowFunction::Kind;
  const std::string& name = site.call.name;
  const Frame peers = FrameAt(FrameBound::Kind::kGroups);
  if (name == "row_number") return Column(site, {kRowsThrough, FrameAt(FrameBound::Kind::kRows)});
  if (name == "dense_rank") return Column(site, {kPeerGroup});
  if (name == "rank")
    return typing_.Call(site.at, "+", {Column(site, {kRowsBefore, peers}), MakeBigint(1)});
  ExpressionPtr rows = Column(site, {kRowsThrough});
  if (name == "percent_rank")
    rows = typing_.Call(site.at, "greatest",
                        {typing_.Call(site.at, "-", {rows, MakeBigint(1)}), MakeBigint(1)});
  ExpressionPtr rank = Column(site, {name == "cume_dist" ? kRowsThrough : kRowsBefore, peers});
  return typing_.Call(site.at, "/", {typing_.Cast(site.at, rank, Type::kDouble), rows});
}

// The first buckets have one row more than the others.
ExpressionPtr Windows::AddTile(const Site& site) {
  const Value count = ConstantArgument(site, 0);
  if (count.is_null()) return MakeConstant(Type::kBigint, {});
  if (count.integer <= 0)
    return diagnostics_.Fail(site.at, "argument of ntile must be greater than zero");
  auto apply = [&](const char* operation, ExpressionPtr a, ExpressionPtr b) {
    return typing_.Call(site.at, operation, {std::move(a), std::move(b)});
  };
  const ExpressionPtr one = MakeBigint(1), buckets = MakeBigint(count.integer);
  ExpressionPtr rows = Column(site, {WindowFunction::Kind::kRowsThrough});
  ExpressionPtr row =
      Column(site, {WindowFunction::Kind::kRowsBefore, FrameAt(FrameBound::Kind::kRows)});
  ExpressionPtr size = apply("/", rows, buckets), larger = apply("%", rows, buckets);
  ExpressionPtr in_larger = apply("/", row, apply("+", size, one));
  return apply("+", one,
               typing_.Operation(site.at, Expression::Kind::kCase,
                                 {typing_.Compare(site.at, kLess, in_larger, larger), in_larger,
                                  apply("/", apply("-", row, larger), size)}));
}

ExpressionPtr Windows::AddNeighbour(const Site& site) {
  using enum WindowFunction::Kind;
  const Expressions& arguments = site.call.arguments;
  Expressions values = {arguments[0]};
  if (arguments.size() == 3) values.push_back(arguments[2]);
  values = typing_.Unify(site.at, std::move(values), site.call.name);
  const Value distance = arguments.size() > 1 ? ConstantArgument(site, 1) : Value::Integer(1);
  if (distance.is_null()) return MakeConstant(values[0]->type, {});
  const int64_t offset = std::clamp(distance.integer, -kFrameOffsetMax, kFrameOffsetMax);
  const Frame frame = FrameAt(FrameBound::Kind::kRows, site.call.name == "lag" ? -offset : offset);
  ExpressionPtr value = Column(site, {kNthValue, frame, values[0]}, values[0]->type);
  if (values.size() == 1) return value;
  ExpressionPtr exists = typing_.Compare(site.at, kLess, Column(site, {kRowsBefore, frame}),
                                         Column(site, {kRowsThrough, frame}));
  return typing_.Operation(site.at, Expression::Kind::kCase, {exists, value, values[1]});
}

ExpressionPtr Windows::AddValue(const Site& site) {
  ExpressionPtr value = typing_.Resolve(site.at, site.call.arguments[0]);
  const Value nth = site.call.arguments.size() > 1 ? ConstantArgument(site, 1) : Value::Integer(1);
  if (nth.is_null()) return MakeConstant(value->type, {});
  if (nth.integer <= 0)
    return diagnostics_.Fail(site.at, "argument of nth_value must be greater than zero");
  const bool last = site.call.name == "last_value";
  return Column(site,
                {last ? WindowFunction::Kind::kLastValue : WindowFunction::Kind::kNthValue,
                 site.window.frame, value, nth.integer},
                value->type);
}

Value Windows::ConstantArgument(const Site& site, size_t index) {
  ExpressionPtr value =
      typing_.Convert(site.at, site.call.arguments[index], Type::kBigint, site.call.name);
  if (value->kind == Expression::Kind::kConstant) return value->value;
  diagnostics_.Fail(
      site.at, absl::StrCat("argument ", index + 1, " of ", site.call.name, " must be a constant"));
  return {};
}

ExpressionPtr Windows::Column(const Site& site, WindowFunction function, Type type) {
  auto window = std::ranges::find_if(windows_, [&](const Windowing& known) {
    return std::ranges::equal(known.partition, site.window.partition, AreSameOrNull) &&
           std::ranges::equal(known.order, site.window.order, IsSameSortKey);
  });
  if (window == windows_.end())
    window = windows_.insert(window, {nullptr, site.window.partition, site.window.order});
  for (const auto& [column, known] : window->columns) {
    if (IsSameFunction(known, function)) return catalog_.Reference(column);
  }
  const uint32_t column = catalog_.Add(site.call.name, type);
  if (function.argument != nullptr && function.kind != WindowFunction::Kind::kAggregate)
    typing_.InheritUntyped(column, *function.argument);
  window->columns.emplace_back(column, std::move(function));
  return catalog_.Reference(column);
}

void Windows::VisitExpressions(const ExpressionVisitor& visit) {
  for (Windowing& window : windows_) {
    Relation::Operator op = std::move(window);
    sql::VisitExpressions(op, visit);
    window = std::get<Windowing>(std::move(op));
  }
}

RelationPtr Windows::Apply(RelationPtr input) const {
  for (Windowing window : windows_) {
    window.input = std::move(input);
    input = MakeRelation(std::move(window));
  }
  return input;
}

}  // namespace kvd::sql
