// select, subtotals and totals: the functions of the recipe query.
#include "absl/strings/str_cat.h"
#include "mapreduce/functions/builtin.h"
#include "mapreduce/functions/query/selection.h"
#include "mapreduce/functions/query/totals.h"
#include "proto/foundation/encoding/csv.h"

namespace kvd::mapreduce {
namespace {

constexpr size_t kGroupBytesMax = 64 << 20;
// The key of the one group of a query that has totals alone.
constexpr std::string_view kAllRows = "all";
// Begins a value that holds subtotals. No row of CSV begins so.
constexpr std::string_view kSubtotals = R"(""+)";

struct Plan {
  Plan() = default;
  Plan(ParameterReader* p, Compiler* compiler) {
    size_t tops = 0;
    for (const Syntax& syntax : ListIn(p, "select")) {
      const Item& item = items.emplace_back(CompileItem(syntax, compiler));
      tops += item.kind == Item::Kind::kTop;
      auto at = item.kind == Item::Kind::kKey ? inputs.begin() + static_cast<ptrdiff_t>(keys++)
                                              : inputs.end();
      inputs.insert(at, item.inputs.begin(), item.inputs.end());
    }
    if (items.empty()) compiler->Wrong("it must name a column or an aggregate");
    if (tops > 1) compiler->Wrong("a query has at most one top");
  }
  bool groups() const { return keys < items.size(); }

  std::vector<Item> items;
  size_t keys = 0;
  std::vector<Operand> inputs;  // of the keys, then of the totals
};

// Emits the cells of a row's key and the inputs of its totals, both as CSV. Without totals: the
// record's key and the row.
class SelectRows final : public MapFunction {
 public:
  explicit SelectRows(ParameterReader* p)
      : selection_(p, "select",
                   [&](Compiler* compiler) { return (plan_ = Plan(p, compiler)).inputs; }) {}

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
  Plan plan_;
  Selection selection_;
};

// Emits each key once, with its rows of the result as lines of CSV.
class TotalRows : public ReduceFunction {
 public:
  explicit TotalRows(ParameterReader* p) {
    Compiler compiler;
    plan_ = Plan(p, &compiler);
    if (!compiler.status().ok()) p->Wrong("select", std::string(compiler.status().message()));
  }

  absl::Status Reduce(std::string_view key, Values* values, Emitter* out) override {
    Reset();
    std::string lines;
    for (std::string_view value; values->Next(&value);) {
      absl::StatusOr<size_t> bytes =
          plan_.groups() ? Add(value) : lines.append(value).append("\n").size();
      if (!bytes.ok()) return bytes.status();
      if (*bytes <= kGroupBytesMax) continue;
      return absl::ResourceExhaustedError(absl::StrCat(
          "distinct and percentile hold more than ", kGroupBytesMax,
          " B, the limit per group; to count more values, group by them in an earlier job"));
    }
    if (plan_.groups()) {
      auto cells = SplitCsv(key);
      if (!cells || cells->size() < plan_.keys) return NotSelected();
      lines = Lines(*cells);
    }
    if (!lines.empty()) lines.pop_back();
    return out->Emit(key, lines);
  }

 protected:
  void Reset() {
    totals_.clear();
    for (const Item& item : plan_.items) totals_.emplace_back(&item);
  }
  bool HasSubtotals() const {
    return plan_.groups() &&
           std::all_of(plan_.items.begin(), plan_.items.end(), std::mem_fn(&Item::HasSubtotals));
  }
  static absl::Status NotSelected() {
    return absl::InvalidArgumentError("the pair was not emitted by select");
  }

  // Gives the bytes that the group holds.
  absl::StatusOr<size_t> Add(std::string_view value) {
    if (value.starts_with(kSubtotals) && HasSubtotals()) {
      Reader r(value.substr(kSubtotals.size()));
      for (Total& total : totals_) {
        if (!total.AddSubtotal(r)) return NotSelected();
      }
      return 0;
    }
    auto cells = SplitCsv(value);
    if (!cells || cells->size() != plan_.inputs.size() - plan_.keys) return NotSelected();
    size_t bytes = 0;
    for (size_t i = 0, at = 0; i < totals_.size(); ++i) {
      const Item& item = plan_.items[i];
      if (item.kind == Item::Kind::kKey) continue;
      absl::Status added = totals_[i].Add(std::span(*cells).subspan(at, item.inputs.size()));
      if (!added.ok()) return added;
      at += item.inputs.size();
      bytes += totals_[i].bytes();
    }
    return bytes;
  }

  std::string Lines(const std::vector<std::string>& key) {
    using Rows = std::vector<std::vector<std::string>>;
    Rows rows(1);
    for (size_t i = 0, at = 0; i < totals_.size(); ++i) {
      Rows part = plan_.items[i].kind == Item::Kind::kKey ? Rows{{key[at++]}} : totals_[i].Finish();
      if (part.size() > 1) rows = Rows(part.size(), rows[0]);
      for (size_t row = 0; row < rows.size(); ++row) {
        for (const std::string& cell : part[row % part.size()]) rows[row].push_back(cell);
      }
    }
    std::string lines;
    for (const auto& row : rows) absl::StrAppend(&lines, JoinCsv(row), "\n");
    return lines;
  }

  Plan plan_;
  std::vector<Total> totals_;  // one for each item
};

// Folds the values of a key into one, if the query's totals permit. Else passes them on.
class SubtotalRows final : public TotalRows {
 public:
  using TotalRows::TotalRows;

  absl::Status Reduce(std::string_view key, Values* values, Emitter* out) override {
    bool folds = HasSubtotals();
    if (folds) Reset();
    absl::Status status;
    for (std::string_view value; status.ok() && values->Next(&value);)
      status = folds ? Add(value).status() : out->Emit(key, value);
    if (!folds || !status.ok()) return status;
    std::string state(kSubtotals);
    Writer w(&state);
    for (const Total& total : totals_) total.WriteSubtotal(w);
    return out->Emit(key, state);
  }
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
           [](ParameterReader* p) { return std::make_unique<SubtotalRows>(p); }},
          {"totals",
           "emits the rows of a query's result, as CSV",
           {select},
           nullptr,
           [](ParameterReader* p) { return std::make_unique<TotalRows>(p); }}};
}

}  // namespace kvd::mapreduce
