// OVER: the partitioning, the order and the frame of a window function.
#include <algorithm>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/binder/binder.h"

namespace kvd::sql {
namespace {

// The bits of frameOptions in the syntax tree. Those of the end are twice those of the start.
constexpr int64_t kFrameIsExplicit = 0x1;
constexpr int64_t kFrameOfRows = 0x4;
constexpr int64_t kFrameOfGroups = 0x8;
constexpr int64_t kStartIsUnbounded = 0x20 | 0x80;
constexpr int64_t kStartIsCurrent = 0x200;
constexpr int64_t kStartPrecedes = 0x800;
constexpr int64_t kFrameExcludes = 0x8000 | 0x10000 | 0x20000;

// The clauses of a window, each of which may be inherited from a named one.
struct WindowClauses {
  const Syntax* partition;
  const Syntax* order;
  const Syntax* frame;  // the node with frameOptions and the offsets
};

// `named`: the definitions that the window may refer to.
WindowClauses ClausesOfWindow(const Syntax& window, std::span<const Syntax> named,
                              Diagnostics& diagnostics) {
  WindowClauses own{&window["partitionClause"], &window["orderClause"], &window};
  const bool is_reference = window.field == "over" && window["name"];
  const std::string& name = window[is_reference ? "name" : "refname"].text;
  if (name.empty()) return own;
  auto is_named = [&](const Syntax& other) { return other["name"].text == name; };
  auto found = std::ranges::find_if(named, is_named);
  if (found == named.end() || std::ranges::count_if(named, is_named) > 1) {
    diagnostics.Fail(window, absl::StrCat("window ", Quoted(name),
                                          found == named.end() ? " does not exist"
                                                               : " is defined more than once"));
    return own;
  }
  const WindowClauses base = ClausesOfWindow(*found, {named.begin(), found}, diagnostics);
  if (is_reference) return base;
  if (*own.partition || (*own.order && *base.order) ||
      ((*base.frame)["frameOptions"].number & kFrameIsExplicit) != 0)
    diagnostics.Fail(window,
                     absl::StrCat("cannot override PARTITION BY, ORDER BY or the frame of window ",
                                  Quoted(name)));
  return {base.partition, *own.order ? own.order : base.order, own.frame};
}

}  // namespace

ExpressionPtr Binder::BindWindowCall(const Syntax& node, const std::string& name,
                                     const Place& place) {
  if (place.windows == nullptr)
    return diagnostics_.Fail(node,
                             absl::StrCat("window functions are not allowed in ", place.clause));
  Place inner = place;
  inner.clause = "a window function";
  inner.windows = nullptr;
  inner.expansion = nullptr;
  inner.guards.clear();
  AggregateCall call = BindCall(node, name, inner);
  const WindowDefinition window = BindWindow(node["over"], *place.named_windows, inner);
  if (diagnostics_.failed()) return MakeConstant(Type::kUnknown, {});
  return place.windows->Add(node, window, std::move(call));
}

WindowDefinition Binder::BindWindow(const Syntax& over, const Syntax& named, const Place& place) {
  const WindowClauses clauses = ClausesOfWindow(over, named.children, diagnostics_);
  WindowDefinition window{BindList(*clauses.partition, place),
                          BindOrder(*clauses.order, place, nullptr)};
  for (ExpressionPtr& key : window.partition) key = typing_.Resolve(over, key);
  const int64_t options = (*clauses.frame)["frameOptions"].number;
  if ((options & kFrameExcludes) != 0) diagnostics_.Refuse(over, "EXCLUDE in a window frame");
  if ((options & kFrameOfGroups) != 0 && window.order.empty())
    diagnostics_.Fail(over, "GROUPS mode requires an ORDER BY clause");
  window.frame = {BindFrameBound(*clauses.frame, /*is_end=*/false, window.order),
                  BindFrameBound(*clauses.frame, /*is_end=*/true, window.order)};
  return window;
}

FrameBound Binder::BindFrameBound(const Syntax& window, bool is_end,
                                  const std::vector<SortKey>& order) {
  const int64_t options = window["frameOptions"].number, own = is_end ? options >> 1 : options;
  const FrameBound::Kind unit =
      (options & kFrameOfRows) != 0 ? FrameBound::Kind::kRows : FrameBound::Kind::kGroups;
  if ((own & kStartIsUnbounded) != 0) return {};
  if ((own & kStartIsCurrent) != 0) return {unit};
  const Syntax& at = window[is_end ? "endOffset" : "startOffset"];
  const bool precedes = (own & kStartPrecedes) != 0;
  if ((options & (kFrameOfRows | kFrameOfGroups)) != 0) {
    const uint64_t count = BindCount(at, "the offset of a frame", UINT64_MAX);
    if (count == UINT64_MAX) diagnostics_.Fail(at, "the offset of a frame must not be NULL");
    const auto offset = static_cast<int64_t>(std::min<uint64_t>(count, kFrameOffsetMax));
    return {unit, precedes ? -offset : offset};
  }
  if (order.size() != 1) {
    diagnostics_.Fail(at, "RANGE with an offset requires exactly one ORDER BY column");
    return {};
  }
  ExpressionPtr key = order[0].expression;
  // The sum with the offset must not overflow.
  if (key->type == Type::kBigint) key = typing_.Cast(at, key, Type::kNumeric);
  const bool is_time = key->type >= Type::kDate && key->type <= Type::kInterval;
  if (!is_time && key->type != Type::kNumeric && key->type != Type::kDouble)
    diagnostics_.Refuse(at, "RANGE with an offset for type " + std::string(TypeName(key->type)));
  const Scope none;
  ExpressionPtr offset =
      typing_.Convert(at, BindExpression(at, {.scope = &none, .clause = "RANGE"}),
                      is_time ? Type::kInterval : key->type, "RANGE");
  if (diagnostics_.failed()) return {};
  if (offset->kind != Expression::Kind::kConstant || offset->value.is_null() ||
      Compare(offset->type, offset->constant(), Value::Integer(0)) < 0)
    diagnostics_.Fail(at, "the offset of a frame must be a constant that is not negative");
  ExpressionPtr limit =
      typing_.Call(at, precedes != order[0].order.descending ? "-" : "+", {key, offset});
  return {FrameBound::Kind::kValue, 0, typing_.Cast(at, key, limit->type), limit};
}

}  // namespace kvd::sql
