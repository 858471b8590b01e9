// The stages of joins.
#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/planner/stage_builder.h"

namespace kvd::sql {
namespace {

struct JoinConditions {
  Expressions left_keys;
  Expressions right_keys;
  Expressions others;
};

JoinConditions SplitConditions(const Expressions& conditions, const ColumnSet& left,
                               const ColumnSet& right) {
  JoinConditions split;
  for (const ExpressionPtr& condition : conditions) {
    const Expressions& sides = condition->arguments;
    bool equality = condition->kind == Expression::Kind::kCompare && condition->number == kEqual;
    size_t first = equality && ReadsOnly(*sides[0], left) ? 0 : 1;
    if (equality && ReadsOnly(*sides[first], left) && ReadsOnly(*sides[1 - first], right)) {
      split.left_keys.push_back(sides[first]);
      split.right_keys.push_back(sides[1 - first]);
    } else {
      split.others.push_back(condition);
    }
  }
  return split;
}

// The keys of a full join's side, none of which is NULL. In place of a NULL, a further key has the
// number of the side, so that the row is kept and matches nothing.
Expressions KeysWithoutNull(const Expressions& keys, int64_t side) {
  Expressions replaced, nulls;
  for (const ExpressionPtr& key : keys) {
    replaced.push_back(WithoutNull(key));
    nulls.push_back(MakeIsNull(key));
  }
  if (keys.empty()) return replaced;
  replaced.push_back(MakeOperation(
      Expression::Kind::kCase,
      {MakeOperation(Expression::Kind::kOr, std::move(nulls)), MakeBigint(side), MakeBigint(0)}));
  return replaced;
}

}  // namespace

// Decoded rows and their index take several times the size of the stored rows.
bool StageBuilder::CanBroadcast(const Stream& stream) const {
  return stream.bounded && stream.bytes <= memory_bytes_ / 8;
}

Stream StageBuilder::JoinStreams(Stream left, Stream right, const Joined& join,
                                 const Expressions& conditions, const ColumnSet& needed) {
  if (join.kind == JoinKind::kFull)
    return FullJoin(std::move(left), std::move(right), conditions, needed);
  static constexpr std::array kKinds = {"Inner", "Left", "Scalar", "Existence"};
  JoinConditions split = SplitConditions(conditions, left.columns(), right.columns());
  bool multiplies = join.kind == JoinKind::kInner || join.kind == JoinKind::kLeft;
  // Two rows show that a subquery has a row, and that it has more than one.
  bool samples = !multiplies && conditions.empty();
  bool broadcasts = samples || CanBroadcast(right);
  ColumnSet carried = needed;
  AddColumns(split.others, &carried);
  Expressions right_columns = Carried(right, carried), left_columns = Carried(left, carried);
  uint64_t bytes = left.bytes + (samples ? 0 : right.bytes);
  bool bounded = left.bounded && !multiplies, grouped = left.grouped;
  std::string by = split.left_keys.empty() ? "" : " by " + List(split.right_keys);
  Join code{join.kind, 0, static_cast<uint32_t>(right_columns.size())};
  code.right_stage = Shuffle(
      std::move(right), {Ascending(split.right_keys), right_columns, true, samples ? 2 : kNoLimit},
      (broadcasts ? "Broadcast" : "Shuffle") + by);
  Stream out;
  Expressions keys;
  std::string line = absl::StrCat(kKinds[static_cast<size_t>(join.kind)], " join with ");
  if (broadcasts) {
    out = std::move(left);
    AddColumns(split.left_keys, &carried);
    Keep(&out, carried);
    for (const ExpressionPtr& key : split.left_keys) keys.push_back(Localize(&out, key));
    out.shape.broadcasts.push_back(code.right_stage);
    absl::StrAppend(&line, "broadcast stage ", code.right_stage + 1);
  } else {
    uint32_t stage = Shuffle(std::move(left), {Ascending(split.left_keys), left_columns},
                             by.empty() ? "Shuffle" : "Shuffle by " + List(split.left_keys));
    out.shape = {.tasks = by.empty() ? 1 : ReducersFor(bytes), .inputs = {code.right_stage, stage}};
    for (const ExpressionPtr& column : left_columns) out.layout.push_back(column->number);
    line = absl::StrCat("Merge stage ", stage + 1, "; ", line, "stage ", code.right_stage + 1);
  }
  code.left_width = static_cast<uint32_t>(out.layout.size());
  for (const ExpressionPtr& column : right_columns) out.layout.push_back(column->number);
  if (!split.others.empty()) code.condition = Localize(&out, AllOf(split.others));
  if (join.kind == JoinKind::kMark) {
    out.layout.resize(code.left_width);
    out.layout.push_back(join.mark);
    absl::StrAppend(&line, " as ", catalog_.names[join.mark]);
  }
  if (broadcasts) out.code.steps.emplace_back(BroadcastJoinStep{std::move(keys), code});
  if (!broadcasts) out.code.source = JoinSource{out.shape.inputs[1], code};
  out.lines.push_back(
      conditions.empty() ? line : line + " on " + Describe(*AllOf(conditions), catalog_.names));
  out.bytes = bytes;
  out.bounded = bounded;
  out.grouped = grouped;
  return out;
}

Stream StageBuilder::SemiJoin(Stream left, Stream right, const Expressions& conditions,
                              uint32_t mark) {
  const ColumnSet columns = left.columns();
  const uint64_t bytes = left.bytes;
  Stream out = JoinStreams(std::move(left), std::move(right),
                           {.kind = JoinKind::kMark, .mark = mark}, conditions, columns);
  Filter(&out, {catalog_.Reference(mark)});
  Keep(&out, columns);
  out.bytes = bytes;
  return out;
}

Stream StageBuilder::FullJoin(Stream left, Stream right, const Expressions& conditions,
                              const ColumnSet& needed) {
  const JoinConditions split = SplitConditions(conditions, left.columns(), right.columns());
  ColumnSet carried = needed;
  AddColumns(split.others, &carried);
  const Expressions left_columns = Carried(left, carried), right_columns = Carried(right, carried);
  Stream out{.bytes = left.bytes + right.bytes, .bounded = false}, mirrored;
  for (const Expressions* side : {&left_columns, &right_columns}) {
    for (const ExpressionPtr& column : *side) out.layout.push_back(column->number);
  }
  mirrored.layout = out.layout;
  std::rotate(mirrored.layout.begin(), mirrored.layout.begin() + std::ssize(left_columns),
              mirrored.layout.end());
  auto shuffle = [&](Stream side, const Expressions& keys, const Expressions& columns,
                     bool is_right) {
    return Shuffle(std::move(side),
                   {Ascending(KeysWithoutNull(keys, is_right ? 2 : 1)), columns, is_right},
                   keys.empty() ? "Shuffle" : "Shuffle by " + List(keys));
  };
  FullJoinSource source;
  auto& [left_stage, join] = source.left_join;
  join = {JoinKind::kLeft, static_cast<uint32_t>(left_columns.size()),
          static_cast<uint32_t>(right_columns.size()),
          shuffle(std::move(right), split.right_keys, right_columns, true)};
  left_stage = shuffle(std::move(left), split.left_keys, left_columns, false);
  if (!split.others.empty()) {
    join.condition = Localize(&out, AllOf(split.others));
    source.mirrored = Localize(&mirrored, AllOf(split.others));
  }
  out.shape = {.tasks = split.left_keys.empty() ? 1 : ReducersFor(out.bytes),
               .inputs = {join.right_stage, left_stage}};
  out.lines = {absl::StrCat("Merge stage ", left_stage + 1, "; Full join with stage ",
                            join.right_stage + 1, " on ",
                            Describe(*AllOf(conditions), catalog_.names))};
  out.code.source = std::move(source);
  return out;
}

}  // namespace kvd::sql
