#include "client/tools/file_import/shape.h"

#include <filesystem>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "client/tools/file_import/bytes.h"
#include "client/tools/file_import/json.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::files {
namespace {

using Kind = Shape::Kind;

// In small letters, without those of compression and of rotation.
std::string ExtensionOf(const std::string& name) {
  for (std::filesystem::path path = absl::AsciiStrToLower(name);; path = path.stem()) {
    std::string last = path.extension();
    bool rotated = last.size() > 1 && absl::ascii_isdigit(last[1]);
    if (!rotated && last != ".gz" && last != ".zst" && last != ".xz") return last;
  }
}

char GuessLineEnd(std::string_view head) {
  int64_t feeds_ahead = 0;
  bool quoted = false;
  for (size_t at = 0; at < head.size(); ++at) {
    quoted ^= head[at] == '"';
    if (!quoted && head[at] == '\n') ++feeds_ahead;
    if (!quoted && head[at] == '\r' && head.substr(at + 1, 1) != "\n") --feeds_ahead;
  }
  bool only_returns = head.find('\n') == head.npos && head.find('\r') != head.npos;
  return feeds_ahead < 0 || only_returns ? '\r' : '\n';
}

bool IsKeyAndValue(std::map<std::string, JsonField> fields) {
  for (const char* optional : {"expires_at", "export"}) fields.erase(optional);
  return fields.size() == 2 && (fields["key"].is_string || fields["key_base64"].is_string) &&
         (fields["value"].is_string || fields["value_base64"].is_string);
}

// `said`: the user or the file's name says that it is JSON. kText: it is none.
Kind GuessJson(std::string_view head, char line_end, bool said) {
  head = FromAbsl(absl::StripLeadingAsciiWhitespace(ToAbsl(head)));
  bool has_line_end = head.find(line_end) != head.npos;
  head = FromAbsl(absl::StripTrailingAsciiWhitespace(ToAbsl(head)));
  Kind otherwise = said ? Kind::kJsonLines : Kind::kText;
  if (!head.starts_with('{') && !head.starts_with('[')) return otherwise;
  std::string_view line = head.substr(0, head.find(line_end));
  auto fields = JsonFields(line);
  if (fields.ok() && (head[0] == '{' || line.size() < head.size()))
    return IsKeyAndValue(*fields) ? Kind::kKeysAndValues : Kind::kJsonLines;
  size_t size = JsonEnd().Find(head);
  if (head[0] == '[')
    return said || size == 0 || size == head.size() ? Kind::kJsonArray : otherwise;
  bool spans_lines = size > line.size() || absl::StripAsciiWhitespace(ToAbsl(line)) == "{";
  if (spans_lines) return Kind::kJsonValues;
  // The first value may be longer than the head.
  if (size != 0 || !IsJsonPrefix(head)) return otherwise;
  return has_line_end ? Kind::kJsonValues : Kind::kJsonLines;
}

std::vector<std::string> RecordsPath(const std::string& text) {
  if (!text.starts_with('/')) return absl::StrSplit(text, '.');
  std::vector<std::string> names = absl::StrSplit(text.substr(1), '/');
  for (std::string& name : names) absl::StrReplaceAll({{"~1", "/"}, {"~0", "~"}}, &name);
  return names;
}

void NoteWrappedArray(std::string_view head, Shape* shape) {
  head = FromAbsl(absl::StripAsciiWhitespace(ToAbsl(head)));
  size_t size = JsonEnd().Find(head);
  std::string name = size == 0 || size == head.size() ? FindWrappedArray(head) : "";
  if (name.empty()) return;
  std::replace_if(name.begin(), name.end(), absl::ascii_iscntrl, '?');
  shape->notes.push_back(absl::StrCat("a whole JSON document is one record; --records ", name,
                                      " stores each element of that array instead"));
}

std::vector<std::string_view> FirstLines(std::string_view head, char line_end) {
  std::vector<std::string_view> lines;
  while (!head.empty() && lines.size() < 2000) {
    lines.push_back(head.substr(0, std::min(head.find(line_end), head.size()) + 1));
    head.remove_prefix(lines.back().size());
  }
  return lines;
}

}  // namespace

std::string ForeignFormat(std::string_view head) {
  constexpr std::pair<std::string_view, const char*> kMarks[] = {
      {"PK\3\4", "a spreadsheet (xlsx, ods) or another zip archive"},
      {"\xd0\xcf\x11\xe0", "a spreadsheet (xls) or another Office document"},
      {"PAR1\x15", "Parquet"},
      {"Obj\1", "Avro"},
      {{"ARROW1\0", 7}, "Arrow"},
      {{"SQLite format 3\0", 16}, "an SQLite database"},
      {"\x89HDF", "HDF5"},
      {"7z\xbc\xaf", "a 7z archive"},
      {"Rar!\x1a", "a RAR archive"},
      {"\4\"M\x18", "compressed by lz4"},
      {"\x1f\x9d", "compressed by compress (.Z)"},
      {"LZIP\1", "compressed by lzip"}};
  for (auto [mark, name] : kMarks) {
    if (head.starts_with(mark)) return name;
  }
  auto has = [head](size_t at, std::string_view mark) {
    return head.size() > at && head.substr(at).starts_with(mark);
  };
  if (has(0, "BZh") && has(4, "1AY&SY")) return "compressed by bzip2";
  if (has(0, {"]\0\0", 3}) && has(5, "\xff\xff\xff\xff\xff\xff\xff\xff"))
    return "compressed by lzma";
  if (!CompressionOf(head).empty()) return "compressed twice";
  if (head.find('\0') == head.npos) return "";
  if (has(0, "ORC")) return "ORC";
  if (has(8, "DUCK")) return "a DuckDB database";
  return has(257, "ustar") ? "a tar archive" : "";
}

absl::Status GuessShape(const std::string& name, std::string_view head, const Hints& hints,
                        Shape* shape) {
  shape->line_end = hints.line_end.empty()   ? GuessLineEnd(head)
                    : hints.line_end == "cr" ? '\r'
                                             : '\n';
  shape->skip = hints.skip.value_or(0);
  std::vector<std::string_view> lines = FirstLines(head, shape->line_end);
  for (size_t i = 0; i < std::min(shape->skip, lines.size()); ++i)
    head.remove_prefix(lines[i].size());
  std::string said = hints.format.empty() ? ExtensionOf(name) : "." + hints.format;
  bool is_table = said == ".csv" || said == ".tsv" || said == ".tab" || hints.delimiter ||
                  hints.header || !hints.columns.empty();
  if (!hints.records.empty()) shape->records = RecordsPath(hints.records);
  bool is_array = hints.format == "json-array" || !hints.records.empty();
  shape->kind = is_array ? Kind::kJsonArray : Kind::kText;
  if (hints.format == "text" || is_array) return absl::OkStatus();
  if (hints.format != "csv" && hints.format != "tsv" && !hints.delimiter)
    shape->kind =
        GuessJson(head, shape->line_end, said == ".json" || said == ".jsonl" || said == ".ndjson");
  if (hints.format == "jsonl" && shape->kind != Kind::kJsonValues) shape->kind = Kind::kJsonLines;
  if (shape->kind == Kind::kJsonLines || shape->kind == Kind::kJsonValues)
    NoteWrappedArray(head, shape);
  if (shape->kind != Kind::kText) return absl::OkStatus();
  std::string start = absl::AsciiStrToLower(ToAbsl(head.substr(0, 5)));
  if ((is_table || said == ".xls") &&
      (start == "<html" || start == "<!doc" || start == "<?xml" || start == "<tabl"))
    return absl::InvalidArgumentError("it is HTML or XML, not CSV: save it as CSV");
  Shape table = *shape;
  bool looks_so = GuessTable(lines, hints, &table);
  if (is_table || (looks_so && said != ".log")) *shape = table;
  return absl::OkStatus();
}

std::string Describe(const Shape& shape) {
  constexpr const char* kNames[] = {"CSV",
                                    "JSON lines",
                                    "JSON values",
                                    "a JSON array",
                                    "JSON lines of key and value",
                                    "text, one record per line",
                                    "one value"};
  std::string text = kNames[static_cast<int>(shape.kind)];
  auto add = [&text](bool if_so, const auto&... what) {
    if (if_so) absl::StrAppend(&text, ", ", what...);
  };
  add(!shape.compression.empty(), shape.compression);
  add(!shape.encoding.empty(), shape.encoding);
  add(shape.line_end == '\r', "lines end with CR");
  add(shape.skip > 0, "from line ", shape.skip + 1);
  add(!shape.records.empty(), "in the field ", absl::StrJoin(shape.records, "."));
  if (shape.kind != Kind::kTable) return text;
  add(true, "delimiter ",
      shape.dialect.delimiter == '\t' ? "tab" : Printable({&shape.dialect.delimiter, 1}));
  add(!shape.dialect.quotes, "no quoting");
  add(shape.dialect.quotes && shape.dialect.backslashes, "backslash escapes");
  add(shape.dialect.trims, "fields trimmed");
  add(shape.comments, "# comments");
  std::string names = JoinCsv(shape.columns);
  std::replace_if(names.begin(), names.end(), absl::ascii_iscntrl, '?');
  add(true, shape.header.empty() ? "no header: " : "header: ", names);
  return text;
}

}  // namespace kvd::files
