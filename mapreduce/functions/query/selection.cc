#include "mapreduce/functions/query/selection.h"

#include <algorithm>
#include <bit>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "mapreduce/functions/parsing/column_position.h"
#include "mapreduce/interface/doubt_counters.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/csv.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::mapreduce {
namespace {

// Limits of a batch: its cells and results, and the bytes that are copied from the reader.
constexpr size_t kBatchValuesMax = 16 << 10;
constexpr size_t kCopiedBytesMax = 256 << 10;

bool BeginsWithin(std::string_view part, std::string_view whole) {
  std::less<> below;
  return !below(part.data(), whole.data()) && below(part.data(), whole.data() + whole.size());
}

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

std::string CounterName(std::string_view prefix, std::string_view column) {
  std::string counter = DoubtCounter(prefix, column);
  while (!IsUtf8(counter)) counter.pop_back();
  return counter;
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
  // join-sides has none of SelectionParameters.
  const size_t style =
      p->Text("numbers").empty() ? 0 : p->Choice("numbers", {"plain", "point", "comma"});
  Compiler compiler(static_cast<NumberStyle>(style), DateFormatIn(p), ColumnTypes(p, side));
  std::vector<WantedField> wanted;
  auto note = [&](const std::string& of) {
    if (!compiler.status().ok()) p->Wrong(of, FromAbsl(compiler.status().message()));
    while (wanted.size() < compiler.columns().size()) {
      const std::string& name = compiler.columns()[wanted.size()];
      wanted.push_back({of == "key" && name != p->Text(of) ? "value" : of, name});
    }
  };
  for (const Operand& operand : compile(&compiler)) {
    const sql::ExpressionPtr text = operand.Text();
    expressions_.emplace_back(text);
    if (text->kind == sql::Expression::Kind::kColumn) projected_.push_back(text->number);
  }
  note(parameter);
  std::vector<Syntax> where = ListIn(p, side + "where");
  if (where.size() > 1) compiler.Wrong("conditions are joined by \"and\", not by commas");
  if (!where.empty()) where_ = std::make_unique<sql::Evaluator>(compiler.Truth(where[0]).value);
  note(side + "where");
  CheckLoneNumbers(p, side + "where", side, compiler.columns());
  if (parameter == side + "select") CheckLoneNumbers(p, parameter, side, compiler.columns());
  if (!side.empty() && parameter == side + "select")
    CheckLoneNumbers(p, side + "on", side, compiler.columns());
  if (where_ != nullptr || projected_.size() != expressions_.size()) projected_.clear();
  for (const WantedField& field : wanted) {
    const std::string name = WithoutPositionMark(field.name);
    columns_.push_back({CounterName("nulls in ", side + name), name});
  }
  for (size_t column : compiler.ordered_texts()) columns_[column].sample.emplace();
  for (size_t key = 0; key < compiler.typed_keys().size(); ++key) {
    if (const Compiler::TypedKey& typed = compiler.typed_keys()[key]) {
      columns_[typed->first].key = key;
      columns_[typed->first].type = typed->second;
    }
  }
  batch_.columns.resize(columns_.size());
  results_.resize(expressions_.size());
  values_.resize(expressions_.size());
  size_t row_values = std::max<size_t>(columns_.size() + expressions_.size(), 1);
  batch_rows_max_ = std::clamp<size_t>(kBatchValuesMax / row_values, 1, sql::kBatchRowsMax);
  // A reader without a field takes a whole value for one row.
  if (wanted.empty()) wanted.push_back({parameter, "1", /*required=*/false});
  reader_ = MakeFieldReader(p, wanted, side);
}

std::optional<Selection::Failure> Selection::ForRows(std::span<const Record> records,
                                                     const Take& take) {
  if (!projected_.empty()) return Project(records, take);
  reader_->SaveCounts();
  for (Column& column : columns_) column.saved_nulls = column.nulls;
  rows_flushed_ = 0;
  for (const Record& record : records) {
    reader_->Open(record);
    while (true) {
      absl::StatusOr<bool> more = ReadRow();
      if (!more.ok()) return Flush(records, take).value_or(Failure{more.status(), &record});
      if (!*more) break;
      AddRow(record);
      if (row_records_.size() < batch_rows_max_ && copies_.used_bytes() < kCopiedBytesMax) continue;
      if (auto failure = Flush(records, take)) return failure;
    }
  }
  return Flush(records, take);
}

std::optional<Selection::Failure> Selection::Project(std::span<const Record> records,
                                                     const Take& take) {
  for (const Record& record : records) {
    reader_->Open(record);
    while (true) {
      absl::StatusOr<bool> more = ReadRow();
      if (!more.ok()) return Failure{more.status(), &record};
      if (!*more) break;
      for (size_t i = 0; i < projected_.size(); ++i) values_[i] = fields_[projected_[i]];
      row_ = reader_->row();
      if (absl::Status status = take(record, values_); !status.ok())
        return Failure{status, &record};
    }
  }
  return std::nullopt;
}

absl::StatusOr<bool> Selection::ReadRow() {
  absl::StatusOr<bool> more = reader_->Next(&fields_);
  if (!more.ok() || !*more) return more;
  for (size_t i = 0; i < columns_.size(); ++i) {
    std::string_view& field = fields_[i];
    if (std::count(null_texts_.begin(), null_texts_.end(), field) > 0) field = {};
    Column& column = columns_[i];
    column.nulls += field.empty();
    if (column.sample) column.sample->Add(field);
    if (!column.key || field.empty()) continue;
    const CellForm form = FormOfCell(column.type, field);
    column.forms |= uint64_t{1} << form.number;
    column.ambiguous |= form.ambiguous;
  }
  return more;
}

void Selection::AddRow(const Record& record) {
  row_records_.push_back(&record);
  row_texts_.push_back(reader_->row());
  for (size_t i = 0; i < columns_.size(); ++i) {
    std::string_view field = fields_[i];
    sql::Value& cell = columns_[i].cells.emplace_back();
    if (field.empty()) continue;
    // The reader reuses the memory of unquoted and unescaped fields.
    bool lasts = BeginsWithin(field, record.value) || BeginsWithin(field, record.key);
    cell = lasts ? sql::Value::Bytes(field) : copies_.Copy(field);
  }
}

void Selection::ClearBatch() {
  row_records_.clear();
  row_texts_.clear();
  for (Column& column : columns_) column.cells.clear();
  copies_.Clear();
}

std::optional<Selection::Failure> Selection::Flush(std::span<const Record> records,
                                                   const Take& take) {
  auto fail = [&](size_t row, absl::Status status) {
    Failure failure{std::move(status), row_records_[row]};
    Recount(records, rows_flushed_ + row + 1);
    ClearBatch();
    return failure;
  };
  size_t rows = row_records_.size();
  for (size_t first = 0, count = rows; first < rows;) {
    if (!Evaluate(first, count)) {
      if (count == 1) return fail(first, absl::InvalidArgumentError(context_.error));
      count = 1;  // the error may not be that of the first bad row
      continue;
    }
    for (size_t at = 0; at < selected_.size(); ++at) {
      for (size_t i = 0; i < results_.size(); ++i)
        values_[i] = results_[i][at].is_null() ? std::string_view() : results_[i][at].bytes();
      row_ = row_texts_[selected_[at]];
      absl::Status status = take(*row_records_[selected_[at]], values_);
      if (!status.ok()) return fail(selected_[at], std::move(status));
    }
    first += count;
  }
  rows_flushed_ += rows;
  ClearBatch();
  return std::nullopt;
}

bool Selection::Evaluate(size_t first, size_t count) {
  context_.error.clear();
  context_.arena.Clear();
  batch_.rows = count;
  for (size_t i = 0; i < columns_.size(); ++i) batch_.columns[i] = &columns_[i].cells[first];
  const sql::Value* meets = where_ ? where_->Evaluate(batch_, context_) : nullptr;
  if (context_.failed()) return false;
  selected_.clear();
  for (size_t row = 0; row < count; ++row) {
    if (meets == nullptr || meets[row].is_true()) selected_.push_back(first + row);
  }
  if (selected_.empty()) return true;
  batch_.rows = selected_.size();
  for (size_t i = 0; i < columns_.size() && batch_.rows < count; ++i) {
    Column& column = columns_[i];
    column.selected.clear();
    for (size_t row : selected_) column.selected.push_back(column.cells[row]);
    batch_.columns[i] = column.selected.data();
  }
  for (size_t i = 0; i < expressions_.size() && !context_.failed(); ++i)
    results_[i] = expressions_[i].Evaluate(batch_, context_);
  return !context_.failed();
}

// A job that skips bad records continues with these counters.
void Selection::Recount(std::span<const Record> records, size_t rows) {
  reader_->RestoreCounts();
  for (Column& column : columns_) column.nulls = column.saved_nulls;
  for (size_t i = 0; i < records.size() && rows > 0; ++i) {
    reader_->Open(records[i]);
    while (rows > 0 && ReadRow().value_or(false)) --rows;
  }
}

void Selection::CountFields(Emitter* out) {
  reader_->CountFields(out);
  for (Column& column : columns_) {
    const auto [figures, words] =
        column.sample ? column.sample->Take() : sql::FigureSample::Counts();
    for (const auto& [prefix, count] :
         {std::pair(kComparedFigures, figures), std::pair(kComparedPlainTexts, words)}) {
      if (count > 0) out->Count(CounterName(prefix, column.name), count);
    }
    if (column.forms == 0) continue;
    const std::string key = absl::StrCat(ToAbsl(kKeyScales), *column.key + 1, " ");
    if (column.ambiguous) out->Count(key + std::string(kPaddedScale), 1);
    // Two are enough for the warning.
    out->Count(absl::StrCat(key, std::countr_zero(column.forms)), 1);
    out->Count(absl::StrCat(key, std::bit_width(column.forms) - 1), 1);
  }
}

void Selection::CountNulls(Emitter* out) {
  constexpr size_t kCountersMax = 16;
  for (Column& column : std::span(columns_).first(std::min(columns_.size(), kCountersMax))) {
    if (column.nulls > 0) out->Count(column.counter, std::exchange(column.nulls, 0));
  }
}

}  // namespace kvd::mapreduce
