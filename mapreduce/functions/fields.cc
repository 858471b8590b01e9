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

// The plan SELECT key, value WHERE where. A null key is the empty one.
class Fields final : public MapFunction {
 public:
  explicit Fields(ParameterReader* p)
      : missing_(static_cast<Missing>(p->Choice("missing", {"null", "skip", "error"}))),
        json_(p->Text("format") == "json"),
        converts_(!p->Text("where").empty() || !p->Text("null").empty() ||
                  p->Text("numbers") != "plain"),
        has_cells_(converts_ || (!json_ && p->Text("value") != "@value")),
        selection_(p, "key", [p](Compiler* compiler) { return KeyAndValue(p, compiler); }) {}

  absl::Status Map(std::span<const Record> batch, Emitter* out) override {
    int64_t incomplete = 0;
    auto emit = [&](const Record&, std::span<const std::string_view> pair) {
      const bool has_key = converts_ ? !json_ || !pair[0].empty() : pair[0].data() != nullptr;
      const bool has_value =
          pair.size() == 1 || (has_cells_ ? !pair[1].empty() : pair[1].data() != nullptr);
      if (!has_key || !has_value) [[unlikely]] {
        if (missing_ == Missing::kError) return absl::InvalidArgumentError(kMissingField);
        ++incomplete;
        if (!has_value || missing_ == Missing::kSkip) return absl::OkStatus();
      }
      const std::string_view key = pair[0].empty() ? "" : pair[0];
      if (pair.size() == 1) return out->EmitNumber(key, 1);
      absl::Status status = out->Emit(key, pair[1]);
      return status.ok() ? status : WithNumberHint(status, pair[1]);
    };
    if (auto failure = selection_.ForRows(batch, std::ref(emit)))
      return Blame(failure->status, "fields", *failure->record);
    if (incomplete > 0) out->Count("rows_without_field", incomplete);
    if (converts_) selection_.CountNulls(out);
    return absl::OkStatus();
  }

  absl::Status Finish(Emitter* out) override {
    selection_.CountFields(out);
    return absl::OkStatus();
  }

 private:
  enum class Missing { kNull, kSkip, kError };

  static std::vector<Operand> KeyAndValue(ParameterReader* p, Compiler* compiler) {
    std::vector<Operand> pair = {compiler->Key({Syntax::Kind::kColumn, p->Text("key")})};
    if (const Syntax value{Syntax::Kind::kColumn, p->Text("value")}; !value.text.empty())
      pair.push_back(p->Text("numbers") == "plain" ? compiler->Any(value)
                                                   : compiler->Number(value));
    return pair;
  }

  const Missing missing_;
  const bool json_;
  const bool converts_;   // an empty string of JSON is null
  const bool has_cells_;  // an empty value is null
  Selection selection_;
};

}  // namespace

std::vector<Builtin> FieldBuiltins() {
  std::vector<ParameterInfo> parameters = {
      {"key", nullptr, "the field to group by: a position from 1, a name, @key or @value"},
      {"value", "", "the field to emit as the value; if unset, the constant 1"},
      {"missing", "null",
       "for a row that lacks a field; null: group it under the empty key, unless it lacks the "
       "value; skip; error: a bad record"}};
  for (const ParameterInfo& parameter : FieldParameters()) parameters.push_back(parameter);
  for (const ParameterInfo& parameter : SelectionParameters()) parameters.push_back(parameter);
  return {{"fields", "emits one field of each row as the key and another as the value", parameters,
           [](ParameterReader* p) { return std::make_unique<Fields>(p); }}};
}

}  // namespace kvd::mapreduce
