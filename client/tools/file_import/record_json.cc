#include "client/tools/file_import/record_json.h"

#include <algorithm>
#include <span>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/tools/types/declarations.h"
#include "client/tools/types/local_forms.h"
#include "proto/collection/record.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::files {
namespace {

absl::Status InvalidCell(const ColumnType& column, const std::string& cell, const char* advice) {
  return absl::InvalidArgumentError(absl::StrCat("the field ", Printable(column.name), " is ",
                                                 Printable(cell), ", which is not a valid ",
                                                 column.type, advice));
}

absl::StatusOr<std::string> JsonOfCell(const ColumnType& column, std::string cell,
                                       std::optional<char> decimal_mark) {
  if (cell.empty()) return "null";
  if (column.type == "text") return collections::Quote(cell);
  const bool is_number = column.type != "boolean" && column.type != "jsonb";
  if (is_number && decimal_mark) {
    std::optional<std::string> standard = tables::StandardNumber(cell, *decimal_mark);
    if (!standard) return InvalidCell(column, cell, "");
    cell = *std::move(standard);
  }
  const tables::CellKind kind = tables::ClassifyCell(cell);
  if (column.type == "boolean") {
    if (kind == tables::CellKind::kBoolean) return absl::AsciiStrToLower(cell);
  } else if (column.type == "bigint") {
    if (kind == tables::CellKind::kInteger) return cell;
  } else if (column.type == "jsonb" || cell[0] == '-' || absl::ascii_isdigit(cell[0])) {
    if (collections::Json::Parse(cell).ok()) return cell;
  }
  const bool has_comma = is_number && cell.find(',') != cell.npos;
  return InvalidCell(column, cell, has_comma ? ": see --decimal-mark" : "");
}

// An object whose only value is `value`, at the path that the column's name denotes.
std::string ObjectWithColumn(const std::string& name, std::string value) {
  std::vector<std::string> path = absl::StrSplit(name, '.');
  // In a heading such as "Weight (kg.)", the dot is punctuation.
  auto is_punctuation = [](char c) {
    return absl::ascii_isspace(c) || (absl::ascii_ispunct(c) && c != '.' && c != '_' && c != '-');
  };
  if (std::ranges::count(path, "") > 0 || std::ranges::any_of(name, is_punctuation)) path = {name};
  for (; !path.empty(); path.pop_back())
    value = absl::StrCat("{", collections::Quote(path.back()), ":", value, "}");
  return value;
}

}  // namespace

absl::StatusOr<RecordJson> RecordJson::For(const Shape& shape, std::string id_field,
                                           std::vector<ColumnType> types,
                                           std::optional<char> decimal_mark) {
  using Kind = Shape::Kind;
  if (shape.kind == Kind::kText || shape.kind == Kind::kValue || shape.kind == Kind::kKeysAndValues)
    return absl::InvalidArgumentError("its format is not CSV or JSON records: see --format");
  RecordJson converter;
  converter.id_field_ = std::move(id_field);
  converter.decimal_mark_ = decimal_mark;
  if (shape.kind != Kind::kTable) {
    if (types.empty()) return converter;
    return absl::InvalidArgumentError("--type applies only to CSV");
  }
  converter.id_column_ = static_cast<size_t>(std::ranges::find(shape.columns, converter.id_field_) -
                                             shape.columns.begin());
  if (converter.id_column_ == shape.columns.size()) {
    return absl::InvalidArgumentError(absl::StrCat("--id ", Printable(converter.id_field_),
                                                   " is not one of the columns ",
                                                   Printable(JoinCsv(shape.columns), 300)));
  }
  auto declared =
      tables::MatchColumns({"csv", shape.dialect.delimiter, shape.columns}, std::move(types));
  if (!declared.ok()) return declared.status();
  for (const std::string& name : shape.columns) converter.columns_.push_back({name, "text"});
  for (const ColumnType& column : *declared) {
    if (column.type == "date" || column.type == "interval" || column.type.starts_with("time")) {
      return absl::InvalidArgumentError(
          absl::StrCat("--type ", Printable(column.name), ": JSON has no type ", column.type));
    }
    tables::SetColumn(column, &converter.columns_);
  }
  if (absl::Status laid_out = converter.LayOutColumns(); !laid_out.ok()) return laid_out;
  return converter;
}

// Builds an object whose values are the numbers of the columns, and cuts its text at them.
absl::Status RecordJson::LayOutColumns() {
  std::string object = "{}";
  for (size_t i = 0; i < columns_.size(); ++i) {
    const std::string one = ObjectWithColumn(ToUtf8(columns_[i].name), std::to_string(i));
    const auto patch = collections::Json::Parse(one);
    if (!patch.ok()) return WithPrefix(patch.status(), "column ", i + 1, ": ");
    object = MergePatch(collections::Json::Parse(object)->root(), patch->root());
  }
  const auto json = collections::Json::Parse(object);
  const char* rest = object.data();
  for (const collections::JsonValue& value : std::span(&json->root(), json->root().values)) {
    if (value.is_object()) continue;
    members_.push_back({{rest, value.text.data()}, std::stoul(std::string(value.text))});
    rest = value.text.data() + value.text.size();
  }
  end_ = rest;
  for (size_t i = 0; i < columns_.size(); ++i) {
    if (std::ranges::count(members_, i, &Member::column) > 0) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "the column ", Printable(columns_[i].name),
        " conflicts with another one, since a dot denotes a nested object: see --columns"));
  }
  return absl::OkStatus();
}

absl::StatusOr<RecordJson::Converted> RecordJson::ConvertRow(
    const std::vector<std::string>& cells) const {
  Converted converted{.id = cells[id_column_]};
  for (const Member& member : members_) {
    auto value = JsonOfCell(columns_[member.column], cells[member.column], decimal_mark_);
    if (!value.ok()) return value.status();
    absl::StrAppend(&converted.json, member.before, *value);
  }
  converted.json += end_;
  return converted;
}

absl::StatusOr<RecordJson::Converted> RecordJson::Convert(const FileRecord& record) const {
  if (!record.fault.empty()) return absl::InvalidArgumentError(record.fault);
  if (!columns_.empty()) return ConvertRow(record.cells);
  const auto json = collections::Json::Parse(record.text);
  if (!json.ok()) return json.status();
  if (!json->root().is_object())
    return absl::InvalidArgumentError(Printable(record.text) + " is not a JSON object");
  const collections::JsonValue* id = collections::FindField(&json->root(), id_field_);
  if (id == nullptr || id->is_null() || id->is_boolean() || id->is_array() || id->is_object()) {
    return absl::InvalidArgumentError(
        absl::StrCat("the field ", Printable(id_field_), " is ",
                     id == nullptr ? "missing" : CutUtf8(std::string(id->text), 100),
                     ", but an ID must be a string or a number: see --id"));
  }
  return Converted{id->is_string() ? collections::Unquote(id->text) : std::string(id->text),
                   record.text};
}

}  // namespace kvd::files
