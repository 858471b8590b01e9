// select, subtotals and totals: the functions of the recipe query.
#include <optional>

#include "absl/strings/str_cat.h"
#include "mapreduce/functions/builtin.h"
#include "mapreduce/functions/query/group_reducer.h"
#include "mapreduce/functions/query/selection.h"
#include "proto/foundation/encoding/csv.h"

namespace kvd::mapreduce {
namespace {

constexpr size_t kLinesBytesMax = 64 << 20;
// The key of the one group of a query that has totals alone.
constexpr std::string_view kAllRows = "all";

// Emits the cells of a row's key and the inputs of its totals, both as CSV. Without totals: the
// record's key and the row.
class SelectRows final : public MapFunction {
 public:
  explicit SelectRows(ParameterReader* p)
      : selection_(p, "select", [&](Compiler* compiler) {
          return (plan_ = SelectPlan::Compile(ListIn(p, "select"), compiler)).inputs;
        }) {}

  absl::Status Map(std::span<const Record> batch, Emitter* out) override {
    auto emit = [this, out](const Record& record, std::span<const std::string_view> values) {
      if (!plan_.groups()) return out->Emit(record.key, JoinCsv(values));
      if (plan_.keys == 0) return out->Emit(kAllRows, JoinCsv(values));
      return out->Emit(JoinCsv(values.first(plan_.keys)), JoinCsv(values.subspan(plan_.keys)));
    };
    if (auto failure = selection_.ForRows(batch, emit))
      return Blame(failure->status, "select", *failure->record);
    selection_.CountNulls(out);
    return absl::OkStatus();
  }
  // A row of nulls, so that a count of no rows is 0.
  absl::Status Finish(Emitter* out) override {
    selection_.CountFields(out);
    if (plan_.keys > 0) return absl::OkStatus();
    return out->Emit(kAllRows, JoinCsv(std::vector<std::string>(plan_.inputs.size())));
  }

 private:
  SelectPlan plan_;
  Selection selection_;
};

// The reduce function emits each key once, with its rows of the result as lines of CSV. The combine
// function folds the values of a key into subtotals if the query has them, and otherwise passes the
// values on.
class TotalRows final : public ReduceFunction {
 public:
  TotalRows(ParameterReader* p, bool combines) : combines_(combines) {
    Compiler compiler;
    plan_ = SelectPlan::Compile(ListIn(p, "select"), &compiler);
    if (!compiler.status().ok()) p->Wrong("select", std::string(compiler.status().message()));
  }

  void AllowSpills(const SpillSpace& space) override { space_ = space; }

  absl::Status Reduce(std::string_view key, Values* values, Emitter* out) override {
    if (combines_ && !plan_.has_subtotals()) return PassOn(key, values, out);
    if (!plan_.groups()) return EmitLines(key, values, out);
    if (!reducer_) reducer_.emplace(&plan_, space_);
    auto result = combines_ ? reducer_->Subtotals(values) : reducer_->Rows(key, values);
    if (result.ok()) return out->Emit(key, *result);
    reducer_.reset();
    return result.status();
  }

 private:
  static absl::Status PassOn(std::string_view key, Values* values, Emitter* out) {
    absl::Status status;
    for (std::string_view value; status.ok() && values->Next(&value);)
      status = out->Emit(key, value);
    return status;
  }

  static absl::Status EmitLines(std::string_view key, Values* values, Emitter* out) {
    std::string lines;
    for (std::string_view value; values->Next(&value);) {
      if (lines.append(value).append("\n").size() <= kLinesBytesMax) continue;
      return absl::ResourceExhaustedError(
          absl::StrCat("the rows of one record exceed ", kLinesBytesMax, " B, the limit"));
    }
    if (!lines.empty()) lines.pop_back();
    return out->Emit(key, lines);
  }

  const bool combines_;
  SelectPlan plan_;
  SpillSpace space_;
  std::optional<GroupReducer> reducer_;
};

}  // namespace

std::vector<Builtin> QueryBuiltins() {
  ParameterInfo select = {
      "select", nullptr,
      "columns to group by and aggregates, such as shop, month(date), count(), avg(amount)"};
  std::vector<ParameterInfo> all = {select};
  for (const auto& more : {SelectionParameters(), FieldParameters()})
    all.insert(all.end(), more.begin(), more.end());
  return {{"select", "emits the group key and the aggregate inputs of each row of a query", all,
           [](ParameterReader* p) { return std::make_unique<SelectRows>(p); }},
          {"subtotals",
           "combines the output of select into partial aggregates",
           {select},
           nullptr,
           [](ParameterReader* p) { return std::make_unique<TotalRows>(p, /*combines=*/true); }},
          {"totals",
           "emits the rows of a query's result, as CSV",
           {select},
           nullptr,
           [](ParameterReader* p) { return std::make_unique<TotalRows>(p, /*combines=*/false); }}};
}

}  // namespace kvd::mapreduce
