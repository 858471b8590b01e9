// table-sides and table-pairs: a join whose result is a table. Also numbered.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "mapreduce/functions/builtin.h"
#include "mapreduce/functions/join_sides.h"
#include "mapreduce/functions/query/selection.h"
#include "proto/foundation/encoding/csv.h"

namespace kvd::mapreduce {
namespace {

// Emits what a row is joined on, with L or R and its selected cells as CSV.
class TableSides final : public JoinSides {
 public:
  explicit TableSides(ParameterReader* p) : JoinSides("table-sides", ListIn(p, "left-on").size()) {
    if (keys() == 0 || ListIn(p, "right-on").size() != keys())
      p->Wrong("right-on", "it must name as many columns as left-on, and at least one");
    AddTable(p, "left", "right-");
    AddTable(p, "right", "left-");
  }

 private:
  void AddTable(ParameterReader* p, const std::string& side, const std::string& other) {
    AddSide(p, side, side + "-select", [&](Compiler* compiler) {
      Compiler opposite(NumberStyle::kPlain, {}, ColumnTypes(p, other));
      const std::vector<Syntax> partners = ListIn(p, other + "on");
      std::vector<Operand> all;
      for (const Syntax& key : ListIn(p, side + "-on")) {
        const Operand partner =
            all.size() < partners.size() ? opposite.Any(partners[all.size()]) : Operand();
        all.push_back(compiler->JoinKey(key, partner.stored));
      }
      for (const Syntax& syntax : ListIn(p, side + "-select")) all.push_back(compiler->Any(syntax));
      if (all.size() == keys()) compiler->Wrong("it must name a column");
      return all;
    });
  }

  absl::Status EmitRow(char tag, std::string_view /*row*/, std::span<const std::string_view> values,
                       Emitter* out) override {
    // JoinCsv would quote a single null, which SQL reads as the empty text.
    auto cells = values.subspan(keys());
    const bool one_null = cells.size() == 1 && cells[0].empty();
    return out->Emit(JoinCsv(values.first(keys())), tag + (one_null ? "" : JoinCsv(cells)));
  }
};

// Gives each pair that `inner` emits, or each value without it, a key of its own: KEY/NUMBER.
class Numbered final : public ReduceFunction, private Emitter {
 public:
  explicit Numbered(std::unique_ptr<ReduceFunction> inner) : inner_(std::move(inner)) {}

  void AllowSpills(const SpillSpace& space) override {
    if (inner_ != nullptr) inner_->AllowSpills(space);
  }
  absl::Status Reduce(std::string_view key, Values* values, Emitter* out) override {
    out_ = out;
    number_ = 0;
    if (inner_ != nullptr) return inner_->Reduce(key, values, this);
    absl::Status status;
    for (std::string_view value; status.ok() && values->Next(&value);) status = Emit(key, value);
    return status;
  }

 private:
  absl::Status Emit(std::string_view key, std::string_view value) override {
    return out_->Emit(absl::StrCat(std::string(key), "/", absl::Dec(++number_, absl::kZeroPad10)),
                      value);
  }
  void Count(std::string_view counter, int64_t delta) override { out_->Count(counter, delta); }

  const std::unique_ptr<ReduceFunction> inner_;
  Emitter* out_ = nullptr;
  uint64_t number_ = 0;
};

std::unique_ptr<ReduceFunction> MakeTablePairs(ParameterReader* p) {
  std::string nulls(std::max<size_t>(ListIn(p, "right-select").size(), 1) - 1, ',');
  return std::make_unique<Numbered>(
      MakeJoinPairs(p->Choice("kind", {"inner", "left"}) == 1, ",", nulls));
}

}  // namespace

std::vector<Builtin> TableJoinBuiltins() {
  std::vector<ParameterInfo> sides = {
      {"left", nullptr, "key prefix of the left side"},
      {"right", nullptr, "key prefix of the right side"},
      {"left-on", nullptr, "the left side's columns to join on"},
      {"right-on", nullptr, "the right side's columns to join on"},
      {"left-select", nullptr,
       "the left side's columns in the result; kvctl defaults to all columns of a CSV table"},
      {"right-select", nullptr,
       "the right side's columns in the result; kvctl defaults to all columns of a CSV table"},
      {"left-where", "", "condition that left rows must meet"},
      {"right-where", "", "condition that right rows must meet"}};
  for (const auto& more : {SelectionParameters(), FieldParameters(), SideParameters()})
    sides.insert(sides.end(), more.begin(), more.end());
  std::erase_if(sides,
                [](const ParameterInfo& one) { return std::string_view(one.name) == "where"; });
  return {{"table-sides",
           "emits the join key of each row of two tables, with its side and selected cells", sides,
           [](ParameterReader* p) { return std::make_unique<TableSides>(p); }},
          {"table-pairs",
           "pairs each left row of a key with each right row, as CSV",
           {{"kind", "inner", "inner, or left: also keep left rows without a match"},
            {"right-select", nullptr,
             "the same list as for table-sides; a left row without a match gets one null for each "
             "of its columns"}},
           nullptr,
           MakeTablePairs,
           /*keeps_order=*/false},
          {"numbered",
           "emits each value under KEY/NUMBER, so that duplicate keys can be stored",
           {},
           nullptr,
           [](ParameterReader*) { return std::make_unique<Numbered>(nullptr); },
           /*keeps_order=*/false}};
}

}  // namespace kvd::mapreduce
