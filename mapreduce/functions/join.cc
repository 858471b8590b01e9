// join-sides and join-pairs: rows of two prefixes that belong together.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "mapreduce/functions/builtin.h"
#include "mapreduce/functions/parsing/field_reader.h"
#include "mapreduce/sql/executor/per_key/key_join.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::mapreduce {
namespace {

// What stands in front of a value on its way to join-pairs.
constexpr char kLeft = 'L';
constexpr char kRight = 'R';

class JoinSides final : public MapFunction {
 public:
  struct Side {
    char tag;
    std::string prefix;
    // Null: the key behind the prefix is what rows are joined on.
    std::unique_ptr<FieldReader> on;
  };
  // The one with the longer prefix first, in case it begins with the other.
  JoinSides(Side first, Side second) : sides_{std::move(first), std::move(second)} {}

  absl::Status Map(std::span<const Record> batch, Emitter* out) override {
    for (const Record& record : batch) {
      absl::Status status = MapOne(record, out);
      if (!status.ok()) return Blame(status, "join-sides", record);
    }
    return absl::OkStatus();
  }
  absl::Status Finish(Emitter* out) override {
    for (const Side& side : sides_) {
      if (side.on != nullptr) side.on->CountFields(out);
    }
    return absl::OkStatus();
  }

 private:
  absl::Status MapOne(const Record& record, Emitter* out) {
    for (const Side& side : sides_) {
      if (record.key.substr(0, side.prefix.size()) != side.prefix) continue;
      if (side.on != nullptr) return MapRows(side, record, out);
      return EmitRow(side, record.key.substr(side.prefix.size()), record.value, out);
    }
    out->Count("rows_of_neither_side", 1);
    return absl::OkStatus();
  }

  absl::Status MapRows(const Side& side, const Record& record, Emitter* out) {
    side.on->Open(record);
    while (true) {
      absl::StatusOr<bool> more = side.on->Next(&fields_);
      if (!more.ok() || !*more) return more.status();
      if (fields_[0].data() == nullptr) {
        out->Count("rows_without_field", 1);
        continue;
      }
      absl::Status status = EmitRow(side, fields_[0], side.on->row(), out);
      if (!status.ok()) return status;
    }
  }

  absl::Status EmitRow(const Side& side, std::string_view key, std::string_view row, Emitter* out) {
    value_.assign(1, side.tag);
    value_.append(row);
    return out->Emit(key, value_);
  }

  const Side sides_[2];
  std::string value_;
  std::vector<std::string_view> fields_;
};

std::unique_ptr<MapFunction> MakeJoinSides(ParameterReader* p) {
  auto side = [p](char tag, const char* prefix, const char* on) {
    JoinSides::Side made{tag, p->Text(prefix), nullptr};
    if (!p->Text(on).empty())
      made.on = MakeFieldReader(p, {{on, p->Text(on)}}, std::string(prefix) + "-");
    return made;
  };
  JoinSides::Side left = side(kLeft, "left", "left-on");
  JoinSides::Side right = side(kRight, "right", "right-on");
  if (left.prefix == right.prefix) p->Wrong("right", "it must differ from 'left'");
  bool left_first = left.prefix.size() > right.prefix.size();
  return left_first ? std::make_unique<JoinSides>(std::move(left), std::move(right))
                    : std::make_unique<JoinSides>(std::move(right), std::move(left));
}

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
      if (!value.starts_with(kLeft) && !value.starts_with(kRight)) {
        return absl::InvalidArgumentError(
            absl::StrCat("a value of key ", Printable(key_), " was not emitted by join-sides"));
      }
      const sql::Value row = sql::Value::Bytes(value.substr(1));
      if (absl::Status added = join_->AddRow(value[0] == kRight, {&row, 1}); !added.ok())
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
       sides, MakeJoinSides},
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
