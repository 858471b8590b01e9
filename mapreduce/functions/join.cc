// join-sides and join-pairs: rows of two prefixes that belong together.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "mapreduce/functions/builtin.h"
#include "mapreduce/functions/join_sides.h"
#include "mapreduce/functions/parsing/field_reader.h"
#include "mapreduce/sql/executor/per_key/key_join.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::mapreduce {
namespace {

// Emits a row's join field, with the tag of its side and the row as it is stored.
class RowSides final : public JoinSides {
 public:
  explicit RowSides(ParameterReader* p) : JoinSides("join-sides", 1) {
    for (const auto& [side, other] : {std::pair("left", "right-"), std::pair("right", "left-")}) {
      const std::string on = absl::StrCat(side, "-on");
      const sql::Type type = ColumnTypes(p, other).Of(p->Text(absl::StrCat(other, "on")));
      auto compile = [&](Compiler* compiler) {
        return std::vector{compiler->JoinKey({Syntax::Kind::kColumn, p->Text(on)}, type)};
      };
      AddSide(p, side, on, p->Text(on).empty() ? Selection::Compile() : compile);
    }
  }

 private:
  absl::Status EmitRow(char tag, std::string_view row, std::span<const std::string_view> values,
                       Emitter* out) override {
    return out->Emit(values[0].empty() ? "" : values[0], value_.assign(1, tag).append(row));
  }

  std::string value_;
};

// An SQL join in which each side has one column, the value.
class JoinPairs final : public ReduceFunction, private sql::Consumer {
 public:
  JoinPairs(bool keep_left, std::string separator, std::string no_right)
      : plan_{.kind = keep_left ? sql::JoinKind::kLeft : sql::JoinKind::kInner,
              .left_width = 1,
              .right_width = 1},
        separator_(std::move(separator)),
        no_right_(std::move(no_right)) {}

  void AllowSpills(const SpillSpace& space) override { space_ = space; }

  absl::Status Reduce(std::string_view key, Values* values, Emitter* out) override {
    if (!join_) join_.emplace(&plan_, &task_.emplace(space_), static_cast<sql::Consumer*>(this));
    key_ = key;
    out_ = out;
    absl::Status status = AddRows(values);
    if (status.ok()) status = join_->EndKey();
    if (!status.ok()) join_.reset();
    return status;
  }

 private:
  absl::Status AddRows(Values* values) {
    for (std::string_view value; values->Next(&value);) {
      if (!value.starts_with(kLeftTag) && !value.starts_with(kRightTag)) {
        return absl::InvalidArgumentError(
            absl::StrCat("a value of key ", Printable(key_), " was not emitted by join-sides"));
      }
      const sql::Value row = sql::Value::Bytes(value.substr(1));
      if (absl::Status added = join_->AddRow(value[0] == kRightTag, {&row, 1}); !added.ok())
        return added;
    }
    return values->status();
  }

  // Receives the joined rows.
  absl::Status Push(const sql::Batch& batch) override {
    absl::Status status;
    for (size_t row = 0; row < batch.rows && status.ok(); ++row) {
      const sql::Value& right = batch.columns[1][row];
      pair_.assign(batch.columns[0][row].bytes()).append(separator_);
      status = out_->Emit(key_, pair_.append(right.is_null() ? no_right_ : right.bytes()));
    }
    return status;
  }

  const sql::Join plan_;
  const std::string separator_;
  const std::string no_right_;
  SpillSpace space_;
  std::optional<sql::KeyTask> task_;
  std::optional<sql::KeyJoin> join_;
  std::string_view key_;
  Emitter* out_ = nullptr;
  std::string pair_;
};

}  // namespace

std::unique_ptr<ReduceFunction> MakeJoinPairs(bool keep_left, std::string separator,
                                              std::string no_right) {
  return std::make_unique<JoinPairs>(keep_left, std::move(separator), std::move(no_right));
}

std::vector<Builtin> JoinBuiltins() {
  std::vector<ParameterInfo> sides = {
      {"left", nullptr, "key prefix of the left side"},
      {"right", nullptr, "key prefix of the right side"},
      {"left-on", "", "the left side's field to join on; if unset, the key without the prefix"},
      {"right-on", "", "the right side's field to join on; if unset, the key without the prefix"}};
  for (const ParameterInfo& parameter : FieldParameters()) sides.push_back(parameter);
  for (const ParameterInfo& parameter : SideParameters()) sides.push_back(parameter);
  return {
      {"join-sides", "emits the join key of each row of two prefixes, with its side and value",
       sides, [](ParameterReader* p) { return std::make_unique<RowSides>(p); }},
      {"join-pairs",
       "pairs each left value of a key with each right value",
       {{"kind", "inner", "inner, or left: also keep left values without a match"},
        {"separator", "\t", "separator between the two values"}},
       nullptr,
       [](ParameterReader* p) {
         return MakeJoinPairs(p->Choice("kind", {"inner", "left"}) == 1, p->Text("separator"), "");
       }},
  };
}

}  // namespace kvd::mapreduce
