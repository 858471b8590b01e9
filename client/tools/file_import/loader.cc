#include "client/tools/file_import/loader.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "client/tools/file_import/json.h"
#include "client/tools/file_import/table_options.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/names.h"
#include "proto/types/key_range.h"

namespace kvd::files {
namespace {

// The first cell that the rules read as NULL or as a date; null if there is none.
const std::string* FindValue(const std::vector<std::string>& cells,
                             const tables::CellRules& rules) {
  auto found = std::ranges::find_if(cells, [&rules](const std::string& cell) {
    auto fits = [&cell](const tables::TimeFormat& format) {
      return format.Standard(cell).has_value();
    };
    return (!cell.empty() && std::ranges::count(rules.nulls, cell) > 0) ||
           std::ranges::any_of(rules.time_formats, fits);
  });
  return found == cells.end() ? nullptr : &*found;
}

TableLayout LayoutOf(const Shape& shape) {
  if (shape.kind == Shape::Kind::kTable) return {"csv", shape.dialect.delimiter, shape.columns};
  if (shape.kind == Shape::Kind::kText || shape.kind == Shape::Kind::kValue)
    return {"text", '\n', {"line"}};
  return {"json"};
}

// By its name, or its number from 1. The number of columns if there is none.
size_t ColumnOf(const Shape& shape, const std::string& name) {
  size_t at = std::find(shape.columns.begin(), shape.columns.end(), name) - shape.columns.begin();
  auto alike = [&name](const std::string& column) { return EqualsInAnyCase(column, name); };
  if (at == shape.columns.size() && std::ranges::count_if(shape.columns, alike) == 1)
    at = std::ranges::find_if(shape.columns, alike) - shape.columns.begin();
  size_t number = 0;
  return at == shape.columns.size() && absl::SimpleAtoi(name, &number) ? std::min(number - 1, at)
                                                                       : at;
}

// Why a row may spoil the answers of jobs; null if nothing shows.
const char* DoubtAbout(const std::vector<std::string>& cells) {
  bool first = true;
  for (absl::string_view cell : cells) {
    if (cell.empty()) continue;
    if (cell.front() == ' ' || cell.back() == ' ')
      return "spaces around a field are kept; --trim yes drops them";
    if (!std::exchange(first, false) || !absl::ascii_isalpha(cell.front())) continue;
    for (const char* word : {"total", "totals", "grand total", "subtotal", "sum"}) {
      if (absl::EqualsIgnoreCase(absl::StripSuffix(cell, ":"), word))
        return "this looks like a row of totals, and is stored like any other";
    }
  }
  return nullptr;
}

}  // namespace

KeyRange Loader::KeysOfFile(const std::string& name, const Shape& shape) const {
  std::string start = options_.prefix + name;
  return shape.kind == Shape::Kind::kValue ? KeyRange{start, start + '\0'}
                                           : PrefixRange(start + "/");
}

absl::Status Loader::CheckOtherNames(const NamedPath& source, const Shape& shape) {
  if (!*had_keys_ || !options_.key.empty() || source.other_names.empty()) return absl::OkStatus();
  auto has_own = tables::HasKeys(client_, KeysOfFile(source.name, shape));
  if (!has_own.ok()) return has_own.status();
  std::string stored;
  for (const std::string& name : source.other_names) {
    // The stored name that matches most of the path is the file's.
    if (name.size() < stored.size() || (*has_own && name.size() < source.name.size())) continue;
    auto has = tables::HasKeys(client_, KeysOfFile(name, shape));
    if (!has.ok() && !absl::IsPermissionDenied(has.status())) return has.status();
    if (has.ok() && *has) stored = name;
  }
  if (stored.empty()) return absl::OkStatus();
  std::string other = Printable(stored, kKeyBytesMax), own = Printable(source.name, kKeyBytesMax);
  std::string problem = absl::StrCat("its name in this import is ", own,
                                     ", but the prefix may hold the same file as ", other);
  // A shorter name may as well belong to a file of another folder.
  if (!options_.replace && stored.size() < source.name.size()) {
    options_.note(absl::StrCat(source.path, ": warning: ", problem, "; both are kept"));
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      absl::StrCat(problem, ": import it alone, with --name ", other,
                   " --replace to replace that file, or with --name ", own, " to keep both"));
}

absl::StatusOr<std::optional<KeyRange>> Loader::ReplacedBy(const std::string& name,
                                                           const Shape& shape) {
  if (!*had_keys_) {
    // Another import may fill the prefix before this one commits.
    bool replaces_all = change_ != nullptr && options_.replace && !options_.key.empty() && !begun_;
    return replaces_all ? std::optional(PrefixRange(options_.prefix)) : std::nullopt;
  }
  if (!options_.key.empty()) {
    // Keys made of columns don't show which file they came from.
    if (options_.replace && !begun_) return PrefixRange(options_.prefix);
    if (!begun_)
      options_.note("the prefix already has keys: records replace those with the same key");
    return std::nullopt;
  }
  KeyRange own = KeysOfFile(name, shape);
  auto has = tables::HasKeys(client_, own);
  if (!has.ok()) return has.status();
  if (*has && !options_.replace) {
    return absl::FailedPreconditionError(
        Printable(own.start, kKeyBytesMax) +
        " holds a file of this name: --replace deletes it first, --name keeps both");
  }
  if (!options_.replace) return std::nullopt;
  if (*has) return own;
  absl::StatusOr<std::optional<std::string>> keyed = std::nullopt;
  if (!begun_ && LayoutOf(shape).format != "text") keyed = table_.FindKeyedRow();
  if (!keyed.ok()) return keyed.status();
  if (!*keyed) {
    options_.note(absl::StrCat(
        "--replace has no earlier file named ", Readable(name, /*bytes_max=*/200),
        " to delete, so the rows are added; --name selects the file that they replace"));
    return own;
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "--replace finds no earlier file of this name, but keys such as ", Printable(**keyed),
      ", which --key may have created: omit --replace to replace only the rows with the same keys; "
      "--replace with --key deletes all rows of the table"));
}

absl::Status Loader::Align(const NamedPath& source, Shape* shape) {
  alignment_.reset();
  if (!options_.added_columns || shape->kind != Shape::Kind::kTable || shape->columns.empty())
    return absl::OkStatus();
  if (columns_.empty()) {
    auto all = table_.AddColumns(tables::UniteColumns(shape->columns, *options_.added_columns));
    if (!all.ok()) return all.status();
    columns_ = *std::move(all);
  }
  alignment_.emplace(shape->columns, columns_);
  shape->columns = alignment_->columns();
  if (std::vector<std::string> missing = alignment_->Missing(); !missing.empty()) {
    options_.note(absl::StrCat(source.path, ": the file lacks the columns ",
                               Printable(JoinCsv(missing), 300), ", which are NULL in its rows"));
  }
  return absl::OkStatus();
}

void Loader::PrepareCells(const NamedPath& source, const Shape& shape) {
  if (!begun_) std::ranges::for_each(table_.rules().Notes(), options_.note);
  if (!begun_ && shape.kind == Shape::Kind::kTable)
    cells_.emplace(table_.rules(), LayoutOf(shape), table_.KnownTypes());
  if (!begun_ && LayoutOf(shape).format == "json")
    json_cells_.emplace(table_.rules(), table_.KnownTypes());
  if (cells_) cells_->BeginFile(source.path, shape.dialect.delimiter);
  for (const std::string& warning : ReaderWarnings(options_, shape))
    options_.note(absl::StrCat(source.path, ": ", warning));
  if (const std::string* value = FindValue(shape.header, table_.rules().all)) {
    options_.note(absl::StrCat(source.path, ": warning: the header has the null marker or date ",
                               Printable(*value), ": pass --header no if this line is a row"));
  }
}

absl::Status Loader::Prepare(const NamedPath& source, const Shape& shape) {
  const bool is_json = LayoutOf(shape).format == "json";
  if (shape.kind != Shape::Kind::kTable &&
      (is_json ? options_.cells.quoted_nulls.has_value() : !options_.cells.empty())) {
    return absl::InvalidArgumentError(
        absl::StrCat(is_json ? "--quoted-nulls applies only to CSV"
                             : "--null, --null-in, --quoted-nulls, --decimal-mark and "
                               "--date-format apply only to CSV and JSON",
                     ": the file is ", Describe(LayoutOf(shape))));
  }
  const auto unmatched = tables::ImportRules{.all = options_.cells}.UnmatchedNulls(shape.columns);
  if (!is_json && !unmatched.empty()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--null-in ", Readable(unmatched[0]),
        " is not COLUMN=TEXT with a column of the file, which is ", Describe(LayoutOf(shape))));
  }
  key_columns_.clear();
  for (const std::string& column : options_.key) {
    key_columns_.push_back(ColumnOf(shape, column));
    if (is_json || ColumnOf(shape, column) < shape.columns.size()) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "--key ", column, " is not a column: the file is ", Describe(LayoutOf(shape))));
  }
  if (!had_keys_) {
    auto has = tables::HasKeys(client_, PrefixRange(options_.prefix));
    if (!has.ok()) return has.status();
    had_keys_ = *has;
  }
  if (absl::Status unique = CheckOtherNames(source, shape); !unique.ok()) return unique;
  auto replaced = ReplacedBy(source.name, shape);
  if (!replaced.ok()) return replaced.status();
  absl::Status status = table_.BeginFile(source.name, LayoutOf(shape), *replaced);
  if (!status.ok()) return status;
  PrepareCells(source, shape);
  begun_ = loading_ = true;
  if (change_ != nullptr && !*replaced && options_.key.empty())
    change_->edits().RequireEmpty(KeysOfFile(source.name, shape));
  if (change_ != nullptr && *replaced) {
    auto keys =
        client_->Scan({.start = (*replaced)->start, .end = (*replaced)->end, .count_only = true});
    while (keys->Next()) {
    }
    if (!keys->status().ok()) return keys->status();
    replaced_keys_ += keys->count();
  }
  absl::StatusOr<uint64_t> deleted = *replaced ? table_.DeleteRows(**replaced) : uint64_t{0};
  changed_ = !deleted.ok() || *deleted > 0;
  if (deleted.ok() && *deleted > 0 && !options_.key.empty())
    options_.note(absl::StrCat("--replace deleted the ", *deleted, " keys of the prefix"));
  return deleted.status();
}

// An empty file has no layout to check.
absl::Status Loader::ReplaceByNothing(const std::string& name) {
  if (!options_.replace) return absl::OkStatus();
  if (!options_.key.empty()) {
    options_.note(Printable(name) + " is empty: --replace deletes no keys for it");
    return absl::OkStatus();
  }
  KeyRange own = PrefixRange(options_.prefix + name + "/");
  absl::Status deleted;
  if (change_ != nullptr) {
    change_->edits().Replace(own);
  } else {
    deleted = client_->DeleteRange(own.start, own.end).status();
  }
  return deleted.ok() ? table_.RemoveMark(name) : deleted;
}

absl::Status Loader::Finish(absl::Status status) {
  if (change_ != nullptr) return status.ok() ? table_.Finish(/*file_is_stored=*/begun_) : status;
  absl::Status ended = Flush();
  bool partial = loading_ && changed_;
  if (ended.ok() && !partial) ended = table_.Finish(/*file_is_stored=*/begun_ && !loading_);
  status.Update(ended);
  if (status.ok() || records_ == 0) return status;
  if (partial || !ended.ok()) {
    return WithSuffix(status, "; up to ", records_,
                      " records are stored: import again with --replace");
  }
  return WithSuffix(status, "; the ", records_,
                    " records of the files before it are stored, and no later file is imported");
}

void Loader::MakeNumberedKey(const std::string& name, uint64_t number) {
  // Mostly only the last digit differs from the previous key.
  if (!key_.empty() && number == key_number_ + 1 && key_.back() != '9') {
    ++key_.back();
  } else {
    key_.assign(options_.prefix).append(name).push_back('/');
    absl::StrAppend(&key_, absl::Dec(number, absl::kZeroPad10));
  }
  key_number_ = number;
}

void Loader::MakeKey(const std::string& name, const Shape& shape, FileRecord* record) {
  if (shape.kind != Shape::Kind::kValue && options_.key.empty())
    return MakeNumberedKey(name, record->number);
  key_ = options_.prefix;
  if (shape.kind == Shape::Kind::kValue) {
    key_ += name;
    return;
  }
  bool is_table = shape.kind == Shape::Kind::kTable;
  std::map<std::string, JsonField> fields;
  auto is_nested = [](const std::string& column) { return absl::StrContains(column, '.'); };
  if (!is_table) fields = *JsonFields(record->text, std::ranges::any_of(options_.key, is_nested));
  for (size_t i = 0; i < options_.key.size(); ++i) {
    const std::string& column = options_.key[i];
    const std::string& part = is_table ? record->cells[key_columns_[i]] : fields[column].text;
    if (part.empty()) record->fault = "--key " + column + " has no value";
    if (i + 1 == options_.key.size()) {
      key_ += part;
      return;
    }
    // So that a/b with c is not a with b/c.
    for (char c : part) key_ += c == '%' ? "%25" : c == '/' ? "%2F" : std::string_view(&c, 1);
    key_ += '/';
  }
}

std::string_view Loader::MakeRow(const std::string& name, const Shape& shape, FileRecord* record) {
  record->fault.empty() ? MakeKey(name, shape, record) : key_.clear();
  std::string_view value = record->text;
  absl::StatusOr<char> delimiter = table_.DelimiterAt(key_);
  if (!delimiter.ok()) {
    record->fault = std::string(delimiter.status().message());
  } else if (shape.kind == Shape::Kind::kTable) {
    bool plain = !record->plain.empty() && *delimiter == shape.dialect.delimiter;
    if (!plain) record->text = JoinCsv(record->cells, *delimiter, record->quoted);
    // JoinCsv would quote a single cell that is NULL.
    if (!plain && !table_.rules().all.empty() && record->text == R"("")" && record->quoted.empty())
      record->text.clear();
    value = plain ? record->plain : record->text;
  }
  if (key_.size() > kKeyBytesMax)
    record->fault =
        absl::StrCat("the key has ", key_.size(), " bytes, the limit is ", kKeyBytesMax);
  if (record->fault.empty() && value.size() > kValueBytesMax)
    record->fault =
        absl::StrCat("the value has ", value.size(), " bytes, the limit is ", kValueBytesMax);
  return value;
}

absl::Status Loader::Put(const std::string& key, std::string_view value) {
  changed_ = true;
  options_.progress(key, ++records_, bytes_ += value.size());
  if (change_ != nullptr) return change_->Put(key, value);
  if (options_.key.empty() || !seen_.Add(key))
    return writer_.Add(Operation::Put(key, std::string(value)));
  later_bytes_ += key.size() + value.size() + 2 * sizeof(std::string);
  later_[key] = value;
  return later_bytes_ < (32 << 20) ? absl::OkStatus() : Flush();
}

absl::Status Loader::Flush() {
  absl::Status status = writer_.Flush();
  for (auto& [key, value] : std::exchange(later_, {})) {
    if (status.ok()) status = writer_.Add(Operation::Put(key, std::move(value)));
  }
  later_bytes_ = 0;
  return status.ok() ? writer_.Flush() : status;
}

absl::Status Loader::Load(const NamedPath& source, RecordFile* file) {
  const std::string &path = source.path, &name = source.name;
  FileRecord record;
  bool more = file->Next(&record);
  Shape shape = file->shape();
  key_.clear();
  absl::Status status = Align(source, &shape);
  if (status.ok())
    status = more || !shape.columns.empty() ? Prepare(source, shape) : ReplaceByNothing(name);
  if (!status.ok()) return WithPrefix(status, path, ": ");
  for (; more; more = status.ok() && file->Next(&record)) {
    if (alignment_ && record.fault.empty()) {
      alignment_->Apply(&record.cells, &record.quoted);
      record.plain = {};
    }
    if (cells_ && record.fault.empty() &&
        cells_->Read(&record.cells, &record.quoted, {path, record.line}, &record.fault))
      record.plain = {};
    if (json_cells_ && record.fault.empty()) json_cells_->Read(&record, {path, record.line});
    std::string_view value = MakeRow(name, shape, &record);
    const tables::JsonRow* json = shape.kind == Shape::Kind::kTable ? nullptr : &record.json;
    if (record.fault.empty())
      status = table_.AddRow(key_, {record.cells, json, value, path, record.line}, &record.fault);
    if (!status.ok()) break;
    if (record.fault.empty()) {
      const char* doubt = record.doubt != nullptr ? record.doubt : DoubtAbout(record.cells);
      if (doubt != nullptr && doubts_.insert(doubt).second)
        options_.note(absl::StrCat(path, ":", record.line, ": warning: ", doubt));
      status = Put(key_, value);
      record.text.clear();
      continue;
    }
    options_.note(absl::StrCat(path, ":", record.line, ": rejected: ", record.fault));
    if (++refused_ > options_.bad_records)
      status = absl::InvalidArgumentError(
          absl::StrCat("more records were rejected than --bad-records ", options_.bad_records));
  }
  status.Update(file->status());
  // The mark moves to the next file only when all rows of this one are stored.
  if (status.ok() && table_.marked()) status = Flush();
  if (status.ok()) loading_ = false;
  return WithMessage(status, path, ": ", status.message(), "; the import stopped after line ",
                     file->lines());
}

}  // namespace kvd::files
