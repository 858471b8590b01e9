// fields: one field of each row as the key and another as the value, to be grouped by.
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/aggregate/number.h"
#include "mapreduce/functions/builtin.h"
#include "mapreduce/functions/parsing/field_reader.h"
#include "mapreduce/functions/query/cells.h"
#include "mapreduce/functions/query/selection.h"
#include "mapreduce/interface/bad_record.h"

namespace kvd::mapreduce {
namespace {

constexpr char kMissingField[] =
    "the row does not have the field; check -p format and -p delimiter, or skip such rows with -p "
    "missing=skip";

// Adds the helpful values of the parameter `numbers` to the error of an aggregator that rejected
// `value`. Returns other errors unchanged.
absl::Status WithNumberHint(const absl::Status& error, std::string_view value) {
  if (!absl::IsInvalidArgument(error) || BadRecordOf(error) || ParseNumber(value).ok())
    return error;
  return absl::InvalidArgumentError(absl::StrCat(error.message(), NumberStyleHint(value)));
}

class Fields final : public MapFunction {
 public:
  // `cells`: an empty value is a cell without one.
  Fields(std::unique_ptr<FieldReader> reader, bool count, bool strict, bool cells)
      : reader_(std::move(reader)), count_(count), strict_(strict), cells_(cells) {}

  absl::Status Map(std::span<const Record> batch, Emitter* out) override {
    int64_t missing = 0;
    for (const Record& record : batch) {
      absl::Status status = MapOne(record, out, &missing);
      if (!status.ok()) return Blame(status, "fields", record);
    }
    if (missing > 0) out->Count("rows_without_field", missing);
    return absl::OkStatus();
  }
  absl::Status Finish(Emitter* out) override {
    reader_->CountFields(out);
    return absl::OkStatus();
  }

 private:
  absl::Status MapOne(const Record& record, Emitter* out, int64_t* missing) {
    reader_->Open(record);
    while (true) {
      absl::StatusOr<bool> more = reader_->Next(&fields_);
      if (!more.ok() || !*more) return more.status();
      if (IsMissing()) {
        if (strict_) return absl::InvalidArgumentError(kMissingField);
        ++*missing;
        continue;
      }
      absl::Status status =
          count_ ? out->EmitNumber(fields_[0], 1) : out->Emit(fields_[0], fields_[1]);
      if (!status.ok()) return count_ ? status : WithNumberHint(status, fields_[1]);
    }
  }

  bool IsMissing() const {
    if (fields_[0].data() == nullptr) return true;
    return !count_ && (fields_[1].data() == nullptr || (cells_ && fields_[1].empty()));
  }

  const std::unique_ptr<FieldReader> reader_;
  const bool count_;
  const bool strict_;
  const bool cells_;
  std::vector<std::string_view> fields_;
};

// The same with where, numbers or null, which cost time for each row. In JSON an empty key is a
// missing one.
class SelectedFields final : public MapFunction {
 public:
  explicit SelectedFields(ParameterReader* p)
      : strict_(p->Choice("missing", {"skip", "error"}) == 1),
        json_(p->Text("format") == "json"),
        selection_(p, "key", [p](Compiler* compiler) { return KeyAndValue(p, compiler); }) {}

  absl::Status Map(std::span<const Record> batch, Emitter* out) override {
    Selection::Take emit = [&](const Record&, std::span<const std::string_view> pair) {
      if ((!json_ || !pair[0].empty()) && !pair[1].empty()) {
        absl::Status status = out->Emit(pair[0], pair[1]);
        return status.ok() ? status : WithNumberHint(status, pair[1]);
      }
      if (strict_) return absl::InvalidArgumentError(kMissingField);
      out->Count("rows_without_field", 1);
      return absl::OkStatus();
    };
    if (auto failure = selection_.ForRows(batch, emit))
      return Blame(failure->status, "fields", *failure->record);
    selection_.CountNulls(out);
    return absl::OkStatus();
  }
  absl::Status Finish(Emitter* out) override {
    selection_.CountFields(out);
    return absl::OkStatus();
  }

 private:
  static std::vector<Operand> KeyAndValue(ParameterReader* p, Compiler* compiler) {
    Syntax value{Syntax::Kind::kColumn, p->Text("value")};
    if (value.text.empty()) value = {Syntax::Kind::kNumber, "1"};
    return {compiler->Any({Syntax::Kind::kColumn, p->Text("key")}),
            p->Text("numbers") == "plain" ? compiler->Any(value) : compiler->Number(value)};
  }

  const bool strict_;
  const bool json_;
  Selection selection_;
};

std::unique_ptr<MapFunction> MakeFields(ParameterReader* p) {
  if (!p->Text("where").empty() || !p->Text("null").empty() || p->Text("numbers") != "plain")
    return std::make_unique<SelectedFields>(p);
  bool count = p->Text("value").empty();
  std::vector<WantedField> wanted = {{"key", p->Text("key")}};
  if (!count) wanted.push_back({"value", p->Text("value")});
  bool cells = p->Text("format") != "json" && p->Text("value") != "@value";
  return std::make_unique<Fields>(MakeFieldReader(p, wanted), count,
                                  p->Choice("missing", {"skip", "error"}) == 1, cells);
}

}  // namespace

std::vector<Builtin> FieldBuiltins() {
  std::vector<ParameterInfo> parameters = {
      {"key", nullptr, "the field to group by: a position from 1, a name, @key or @value"},
      {"value", "", "the field to emit as the value; if unset, the constant 1"},
      {"missing", "skip",
       "for a row with a missing field or an empty value: skip, or error (a bad record)"}};
  for (const ParameterInfo& parameter : FieldParameters()) parameters.push_back(parameter);
  for (const ParameterInfo& parameter : SelectionParameters()) parameters.push_back(parameter);
  return {{"fields", "emits one field of each row as the key and another as the value", parameters,
           MakeFields}};
}

}  // namespace kvd::mapreduce
