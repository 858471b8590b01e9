// fields: one field of each row as the key and another as the value, to be grouped by.
#include <memory>
#include <utility>

#include "mapreduce/functions/builtin.h"
#include "mapreduce/functions/parsing/field_reader.h"
#include "mapreduce/functions/query/selection.h"

namespace kvd::mapreduce {
namespace {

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
        if (strict_) return absl::InvalidArgumentError("the row does not have the field");
        ++*missing;
        continue;
      }
      absl::Status status =
          count_ ? out->EmitNumber(fields_[0], 1) : out->Emit(fields_[0], fields_[1]);
      if (!status.ok()) return status;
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
    Selection::Take emit = [&](std::span<const std::string> pair) {
      if ((!json_ || !pair[0].empty()) && !pair[1].empty()) return out->Emit(pair[0], pair[1]);
      if (strict_) return absl::InvalidArgumentError("the row does not have the field");
      out->Count("rows_without_field", 1);
      return absl::OkStatus();
    };
    for (const Record& record : batch) {
      absl::Status status = selection_.ForRows(record, emit);
      if (!status.ok()) return Blame(status, "fields", record);
    }
    selection_.CountNulls(out);
    return absl::OkStatus();
  }
  absl::Status Finish(Emitter* out) override {
    selection_.CountFields(out);
    return absl::OkStatus();
  }

 private:
  static std::vector<Expression> KeyAndValue(ParameterReader* p, Compiler* compiler) {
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
      {"key", nullptr, "the field to group by: a number from 1, a name, @key or @value"},
      {"value", "", "the field whose values are wanted; none: 1"},
      {"missing", "skip",
       "a row without one of them, or with an empty value: skip it, or error: the record is bad"}};
  for (const ParameterInfo& parameter : FieldParameters()) parameters.push_back(parameter);
  for (const ParameterInfo& parameter : SelectionParameters()) parameters.push_back(parameter);
  return {{"fields", "one field of each row with another one", parameters, MakeFields}};
}

}  // namespace kvd::mapreduce
