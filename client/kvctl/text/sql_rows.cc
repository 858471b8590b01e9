#include "client/kvctl/text/sql_rows.h"

#include <algorithm>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/sql_text.h"
#include "client/kvctl/text/table_text.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::kvctl {
namespace {

constexpr size_t kBufferBytesMax = 64 << 10;
// Of a block of a table.
constexpr size_t kBlockBytesMax = 1 << 20;
constexpr size_t kBlockCellsMax = 64 << 10;
// A wider cell overflows its column, instead of padding all other rows.
constexpr size_t kColumnWidthMax = 100;

// Printable ASCII, which needs no escape in a table.
bool IsPlainText(std::string_view text) {
  return std::all_of(text.begin(), text.end(),
                     [](char c) { return c >= ' ' && c <= '~' && c != '\\'; });
}

bool NeedsJsonEscapes(std::string_view text) {
  return std::any_of(text.begin(), text.end(), [](char c) {
    return static_cast<unsigned char>(c) < ' ' || c == '"' || c == '\\';
  });
}

bool NeedsCsvQuotes(std::string_view text) {
  return text.empty() || std::any_of(text.begin(), text.end(), [](char c) {
           return c == ',' || c == '"' || c == '\n' || c == '\r';
         });
}

bool IsAsciiOrUtf8(std::string_view text) {
  auto is_ascii = [](char c) { return static_cast<unsigned char>(c) < 0x80; };
  return std::all_of(text.begin(), text.end(), is_ascii) || IsUtf8(text);
}

// A JSON reader keeps only one of the fields that have the same name.
std::vector<std::string> UniqueNames(const v1::JobStatus& job) {
  const std::set<std::string> original(job.output_columns().begin(), job.output_columns().end());
  std::set<std::string> used;
  std::vector<std::string> names;
  for (const std::string& column : job.output_columns()) {
    std::string name = column;
    for (int n = 2; used.contains(name) || (name != column && original.contains(name)); ++n)
      name = absl::StrCat(column, "_", n);
    used.insert(name);
    names.push_back(std::move(name));
  }
  return names;
}

}  // namespace

SqlRowWriter::SqlRowWriter(const v1::JobStatus& job, RowFormat format, bool verbatim,
                           std::ostream* out)
    : format_(format),
      verbatim_(verbatim),
      out_(out),
      parser_(static_cast<size_t>(job.output_columns_size())) {
  const std::vector<std::string> names = UniqueNames(job);
  for (int i = 0; i < job.output_columns_size(); ++i) {
    Column column{i < job.output_types_size() ? KindOf(job.output_types(i)) : Kind::kText,
                  JsonText(names[static_cast<size_t>(i)])};
    if (format_ == RowFormat::kText) AddTableCell(&column, job.output_columns(i));
    if (format_ == RowFormat::kCsv) {
      if (i > 0) buffer_ += ',';
      AddCsvCell(/*is_text=*/true, job.output_columns(i));
    }
    columns_.push_back(std::move(column));
  }
  if (format_ == RowFormat::kCsv) buffer_ += '\n';
}

SqlRowWriter::Kind SqlRowWriter::KindOf(std::string_view type) {
  if (type == "bigint" || type == "numeric" || type == "double precision") return Kind::kNumber;
  if (type == "boolean") return Kind::kBoolean;
  if (type == "jsonb") return Kind::kJson;
  bool time = type == "date" || type == "interval" || type.starts_with("timestamp");
  return time ? Kind::kTime : Kind::kText;
}

absl::Status SqlRowWriter::Add(std::string_view row) {
  absl::Status status = parser_.Parse(row);
  if (status.ok()) Add(parser_.cells());
  return status;
}

void SqlRowWriter::Add(const client::SqlRowParser::Cells& cells) {
  if (format_ == RowFormat::kText) {
    for (size_t i = 0; i < cells.size(); ++i) AddTableCell(&columns_[i], cells[i]);
    if (table_.size() >= kBlockBytesMax || table_cells_.size() >= kBlockCellsMax) Flush();
    return;
  }
  if (format_ == RowFormat::kCsv) {
    for (size_t i = 0; i < cells.size(); ++i) {
      if (i > 0) buffer_ += ',';
      if (cells[i]) AddCsvCell(columns_[i].kind == Kind::kText, *cells[i]);
    }
  } else {
    buffer_ += '{';
    for (size_t i = 0; i < cells.size(); ++i) {
      if (i > 0) buffer_ += ", ";
      AddJsonCell(columns_[i], cells[i]);
    }
    buffer_ += '}';
  }
  buffer_ += '\n';
  if (buffer_.size() >= kBufferBytesMax) Flush();
}

void SqlRowWriter::Flush() {
  AlignTable();
  *out_ << buffer_;
  buffer_.clear();
}

void SqlRowWriter::AddTableCell(Column* column, const std::optional<std::string_view>& cell) {
  std::string_view text = !cell ? "NULL" : *cell == "NULL" ? "\"NULL\"" : *cell;
  TableCell shown{text.size(), text.size()};
  if (IsPlainText(text)) {
    table_ += text;
  } else {
    // The backslashes of JSON are escapes already.
    std::string escaped = EscapeControls(text, /*backslashes=*/column->kind != Kind::kJson);
    shown = {escaped.size(), WidthOf(escaped)};
    table_ += escaped;
  }
  table_cells_.push_back(shown);
  column->width = std::max(column->width, std::min(shown.width, kColumnWidthMax));
}

void SqlRowWriter::AlignTable() {
  std::string_view text = table_;
  for (size_t next = 0; next < table_cells_.size();) {
    size_t spaces = 0;  // written only before more text, so that no line ends in padding
    for (const Column& column : columns_) {
      const TableCell cell = table_cells_[next++];
      const size_t padding = column.width - std::min(column.width, cell.width);
      const bool right = column.kind == Kind::kNumber;
      if (right) spaces += padding;
      if (cell.bytes > 0) {
        buffer_.append(std::exchange(spaces, 0), ' ').append(text.substr(0, cell.bytes));
        text.remove_prefix(cell.bytes);
      }
      spaces += right ? 2 : padding + 2;
    }
    buffer_ += '\n';
    if (std::exchange(underlined_, true)) continue;
    for (const Column& column : columns_)
      buffer_.append(column.width, '-').append(&column == &columns_.back() ? "\n" : "  ");
  }
  table_.clear();
  table_cells_.clear();
}

void SqlRowWriter::AddCsvCell(bool is_text, std::string_view cell) {
  const bool quoted = NeedsCsvQuotes(cell);
  if (quoted) buffer_ += '"';
  if (is_text && !verbatim_ && IsFormula(cell)) {
    buffer_ += '\'';
    ++guarded_;
  }
  if (!quoted) {
    buffer_ += cell;
    return;
  }
  for (char c : cell) {
    if (c == '"') buffer_ += c;
    buffer_ += c;
  }
  buffer_ += '"';
}

void SqlRowWriter::AddJsonCell(const Column& column, const std::optional<std::string_view>& cell) {
  buffer_ += column.json_name;
  if (cell && !IsAsciiOrUtf8(*cell)) {
    buffer_.pop_back();
    absl::StrAppend(&buffer_, "_base64\": \"", absl::Base64Escape(ToAbsl(*cell)), "\"");
    return;
  }
  buffer_ += ": ";
  const std::string_view text = cell.value_or("null");
  // JSON has no numbers for NaN and Infinity.
  const bool is_number = column.kind == Kind::kNumber && !text.empty() &&
                         absl::ascii_isdigit(static_cast<unsigned char>(text.back()));
  if (!cell || is_number || column.kind == Kind::kJson || column.kind == Kind::kBoolean) {
    buffer_ += text;
  } else if (NeedsJsonEscapes(text)) {
    buffer_ += JsonString(text);
  } else {
    buffer_ += '"';
    buffer_ += text;
    buffer_ += '"';
  }
}

}  // namespace kvd::kvctl
