#include "mapreduce/functions/query/selection.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "mapreduce/functions/parsing/column_position.h"
#include "proto/util/bytes.h"
#include "proto/util/csv.h"
#include "proto/util/utf8.h"

namespace kvd::mapreduce {
namespace {

DateFormat DateFormatIn(ParameterReader* p) {
  uint64_t year = p->Text("year").empty() ? 0 : p->Number("year", 1000, 9999);
  auto format = DateFormat::Parse(p->Text("dates"), static_cast<int>(year));
  if (format.ok()) return *std::move(format);
  p->Wrong("dates", FromAbsl(format.status().message()));
  return {};
}

// Collects the numbers that stand where a column is usual.
void FindLoneNumbers(const Syntax& syntax, std::set<std::string>* numbers) {
  if (syntax.kind == Syntax::Kind::kNumber) numbers->insert(syntax.text);
  if (syntax.kind != Syntax::Kind::kCall) return;
  const std::vector<Syntax>& of = syntax.arguments;
  bool compares_row =
      syntax.text.find_first_of("<=>") == 0 && std::ranges::any_of(of, [](const Syntax& side) {
        return side.kind == Syntax::Kind::kColumn || side.kind == Syntax::Kind::kCall;
      });
  for (size_t i = 0; i < of.size(); ++i) {
    bool takes_constant = compares_row || (syntax.text == "top" && i == 0) ||
                          (syntax.text == "percentile" && i == 1) ||
                          (syntax.text == "count" && of[i].text == "1");
    if (!takes_constant || of[i].kind != Syntax::Kind::kNumber) FindLoneNumbers(of[i], numbers);
  }
}

// Refuses sum(2030) over a table with a column of that name, unless the query also reads the column
// (`read`), which shows that the constant is intended.
void CheckLoneNumbers(ParameterReader* p, const std::string& parameter, const std::string& side,
                      const std::vector<std::string>& read) {
  std::set<std::string> numbers;
  for (const Syntax& item : ListIn(p, parameter)) FindLoneNumbers(item, &numbers);
  std::string columns = p->Text(p->Text(side + "columns").empty() ? "columns" : side + "columns");
  for (const std::string& name : SplitCsv(columns).value_or(std::vector<std::string>())) {
    if (!numbers.contains(name) || std::ranges::count(read, name) > 0) continue;
    p->Wrong(parameter, absl::StrCat(name, " is both a number and the name of a column: write \"",
                                     name, "\" for the column, or '", name, "' for the constant"));
  }
}

}  // namespace

std::vector<ParameterInfo> SelectionParameters() {
  return {
      {"where", "", "condition that rows must meet, such as status >= 500 and path ~ '^/api'"},
      {"numbers", "plain", "number format; plain: 1234.5; point: $1,234.50; comma: 1.234,50 EUR"},
      {"dates", "", "a strptime format such as %d/%m/%Y, or epoch-ms; default ISO 8601"},
      {"year", "", "the year of dates whose format has none"},
      {"null", "", "comma-separated texts that are read as null, such as n/a,NULL"}};
}

std::vector<Syntax> ListIn(ParameterReader* p, const std::string& parameter) {
  if (p->Text(parameter).empty()) return {};
  auto list = ParseList(p->Text(parameter));
  if (list.ok()) return *std::move(list);
  p->Wrong(parameter, FromAbsl(list.status().message()));
  return {};
}

Selection::Selection(ParameterReader* p, const std::string& parameter, const Compile& compile,
                     const std::string& side) {
  null_texts_ = absl::StrSplit(p->Text("null"), ',', absl::SkipEmpty());
  Compiler compiler(static_cast<NumberStyle>(p->Choice("numbers", {"plain", "point", "comma"})),
                    DateFormatIn(p));
  std::vector<WantedField> wanted;
  auto note = [&](const std::string& of) {
    if (!compiler.status().ok()) p->Wrong(of, FromAbsl(compiler.status().message()));
    while (wanted.size() < compiler.columns().size())
      wanted.push_back({of, compiler.columns()[wanted.size()]});
  };
  expressions_ = compile(&compiler);
  note(parameter);
  std::vector<Syntax> where = ListIn(p, side + "where");
  if (where.size() > 1) compiler.Wrong("conditions are joined by \"and\", not by commas");
  if (!where.empty()) where_ = compiler.Truth(where[0]);
  note(side + "where");
  CheckLoneNumbers(p, side + "where", side, compiler.columns());
  if (parameter == side + "select") CheckLoneNumbers(p, parameter, side, compiler.columns());
  if (!side.empty()) CheckLoneNumbers(p, side + "on", side, compiler.columns());
  for (const WantedField& field : wanted) {
    std::string counter = ("nulls in " + side + WithoutPositionMark(field.name)).substr(0, 64);
    while (!IsUtf8(counter)) counter.pop_back();
    nulls_.emplace_back(counter, 0);
  }
  // A reader without a field takes a whole value for one row.
  if (wanted.empty()) wanted.push_back({parameter, "1", /*required=*/false});
  reader_ = MakeFieldReader(p, wanted, side);
}

absl::Status Selection::ForRows(const Record& record, const Take& take) {
  reader_->Open(record);
  while (true) {
    absl::StatusOr<bool> more = reader_->Next(&row_.fields);
    if (!more.ok() || !*more) return more.status();
    for (size_t i = 0; i < nulls_.size(); ++i) {
      std::string_view& field = row_.fields[i];
      if (std::count(null_texts_.begin(), null_texts_.end(), field) > 0) field = "";
      nulls_[i].second += field.empty();
    }
    if (!where_ || where_->value(&row_) == "true") {
      values_.clear();
      for (const Expression& expression : expressions_) values_.push_back(expression.value(&row_));
      if (row_.status.ok()) row_.status = take(values_);
    }
    if (!row_.status.ok()) return std::exchange(row_.status, absl::OkStatus());
  }
}

void Selection::CountNulls(Emitter* out) {
  constexpr size_t kCountersMax = 16;
  for (auto& [counter, count] : std::span(nulls_).first(std::min(nulls_.size(), kCountersMax))) {
    if (count > 0) out->Count(counter, std::exchange(count, 0));
  }
}

}  // namespace kvd::mapreduce
