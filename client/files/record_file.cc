#include "client/files/record_file.h"

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/files/json.h"
#include "proto/limits.h"
#include "proto/utf8.h"

namespace kvd::files {
namespace {

constexpr size_t kGuessedBytes = 1 << 20;

std::string TooLong() {
  return absl::StrCat("the record has more than ", kValueBytesMax, " bytes, the limit of a value");
}

// The beginning, in whole lines where it has any.
std::string_view HeadOf(Bytes* bytes) {
  std::string_view head = bytes->Peek(kGuessedBytes).substr(0, kGuessedBytes);
  size_t end = head.find_last_of("\r\n");
  return head.size() < kGuessedBytes || end == head.npos ? head : head.substr(0, end + 1);
}

// 0x1a ends files of DOS.
bool IsBlank(std::string_view text) { return text.find_first_not_of(" \t\r\n\x1a") == text.npos; }

void FitToColumns(const Shape& shape, FileRecord* record) {
  std::vector<std::string>& cells = record->cells;
  size_t columns = shape.columns.size();
  while (cells.size() > columns && IsBlank(cells.back())) cells.pop_back();
  if (cells.size() > columns || (cells.size() < columns && !shape.ragged)) {
    record->fault = absl::StrCat("the row has ", cells.size(), " fields, the table ", columns,
                                 cells.size() < columns ? "; --ragged takes short rows" : "");
  }
  cells.resize(columns);
}

}  // namespace

absl::StatusOr<RecordFile> RecordFile::Open(const std::string& name, Bytes bytes,
                                            const Hints& hints) {
  Shape shape;
  if (hints.format == "value") return RecordFile(std::move(bytes), shape);
  shape.compression = CompressionOf(bytes.Peek(8));
  if (!shape.compression.empty()) bytes = Unpack(std::move(bytes));
  if (std::string foreign = ForeignFormat(HeadOf(&bytes)); !foreign.empty()) {
    return absl::InvalidArgumentError(
        "it is " + foreign +
        ": unpack it or save it as CSV; --format value stores it as one value");
  }
  shape.encoding = hints.encoding.empty() ? GuessEncoding(HeadOf(&bytes)) : hints.encoding;
  if (shape.encoding.empty() && !hints.format.empty()) shape.encoding = "UTF-8";
  absl::Status status;
  if (!shape.encoding.empty()) {
    bytes = Decode(std::move(bytes), shape.encoding);
    status = GuessShape(name, HeadOf(&bytes), hints, &shape);
  }
  status.Update(bytes.status());
  if (!status.ok()) return status;
  RecordFile file(std::move(bytes), shape);
  for (std::string fault; file.lines_ < shape.skip && !file.NextLine(&fault).empty();) {
  }
  return file;
}

bool RecordFile::Fail(const std::string& why) {
  status_ = absl::InvalidArgumentError(why);
  return false;
}

std::string_view RecordFile::NextLine(std::string* fault) {
  for (size_t searched = 0;;) {
    std::string_view text = bytes_.Peek(searched + 1);
    size_t end = text.find(shape_.line_end, searched);
    if (end == text.npos && text.size() > searched) {
      searched = text.size();
      if (searched <= kValueBytesMax + 1) continue;
      *fault = TooLong();
      bytes_.Skip(std::exchange(searched, 1) - 1);
      continue;
    }
    if (end == text.npos && (text.empty() || !bytes_.status().ok())) return {};
    if (end != text.npos) text = text.substr(0, end + 1);
    bytes_.Skip(text.size());
    ++lines_;
    // Files that were concatenated have a byte-order mark each.
    if (text.size() > 3 && text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
    return text;
  }
}

bool RecordFile::NextText(FileRecord* record) {
  std::string_view line;
  do {
    line = NextLine(&record->fault);
    if (line.empty()) return false;
  } while (shape_.kind != Shape::Kind::kText && record->fault.empty() && IsBlank(line));
  record->line = record->number = lines_;
  record->text = line.substr(0, line.find_last_not_of("\r\n") + 1);
  return true;
}

bool RecordFile::NextRow(FileRecord* record) {
  for (CsvParser parser(shape_.dialect);;) {
    std::string_view line = NextLine(&record->fault);
    if (line.empty()) return false;
    record->line = record->number = lines_;
    if (!record->fault.empty()) return true;
    if (shape_.comments && line.starts_with('#')) continue;
    CsvParser::Row row = parser.Feed(line);
    for (size_t bytes = 0; row == CsvParser::Row::kOpen; row = parser.Feed(line)) {
      line = NextLine(&record->fault);
      if (line.empty() || (bytes += line.size()) > kValueBytesMax || !record->fault.empty())
        return Fail(absl::StrCat("a quote in line ", record->line,
                                 " is not closed; --quotes no reads quotes as text"));
    }
    std::vector<std::string>& cells = record->cells;
    cells.swap(parser.fields());
    if (row == CsvParser::Row::kMalformed) {
      record->fault = absl::StrCat("text follows a closing quote in line ", lines_,
                                   "; --quotes no reads quotes as text");
    } else if (std::all_of(cells.begin(), cells.end(), IsBlank)) {
      continue;
    } else if (cells == shape_.header && (headers_ == 0 || cells.size() > 1)) {
      ++headers_;
      continue;
    } else if (!std::all_of(cells.begin(), cells.end(), IsUtf8)) {
      record->fault = "the row is no UTF-8: see --encoding";
    } else {
      FitToColumns(shape_, record);
    }
    return true;
  }
}

std::string_view RecordFile::SkipSpace() {
  for (;; bytes_.Skip(1)) {
    std::string_view next = bytes_.Peek(1).substr(0, 1);
    if (next.empty() || !IsBlank(next)) return next;
    lines_ += next[0] == shape_.line_end;
  }
}

bool RecordFile::NextJson(FileRecord* record) {
  if (shape_.kind == Shape::Kind::kJsonArray) {
    if (SkipSpace() == (values_ == 0 ? "[" : ",")) {
      bytes_.Skip(1);
    } else if (values_ == 0 || SkipSpace() != "]") {
      return Fail("the JSON array lacks a bracket or a comma");
    }
    if (SkipSpace() == "]") {
      bytes_.Skip(1);
      return !SkipSpace().empty() && Fail("text follows the JSON array; see --format jsonl");
    }
  } else if (SkipSpace().empty()) {
    return false;
  }
  JsonEnd end;
  std::string_view text;
  size_t size = 0;
  for (size_t seen = 0; size == 0; seen = text.size()) {
    if (seen > kValueBytesMax) return Fail(TooLong());
    text = bytes_.Peek(seen + 1);
    if (text.size() == seen) return Fail("the file ends within a JSON value");
    size = end.Find(text);
  }
  record->text = text.substr(0, size);
  record->line = lines_ + 1;
  record->number = ++values_;
  lines_ += std::count(record->text.begin(), record->text.end(), shape_.line_end);
  bytes_.Skip(size);
  return true;
}

bool RecordFile::Next(FileRecord* record) {
  record->fault.clear();
  if (shape_.kind == Shape::Kind::kTable) return NextRow(record);
  if (shape_.kind == Shape::Kind::kText) return NextText(record);
  if (shape_.kind == Shape::Kind::kValue) {
    if (++values_ > 1) return false;
    record->line = 1;
    record->text = bytes_.Peek(kValueBytesMax + 1);
    if (record->text.size() > kValueBytesMax) record->fault = TooLong();
    return bytes_.status().ok();
  }
  bool by_line = shape_.kind == Shape::Kind::kJsonLines;
  if (!(by_line ? NextText(record) : NextJson(record))) return false;
  if (record->fault.empty())
    record->fault = std::string(JsonFields(record->text).status().message());
  if (!by_line) record->text = JsonLine(record->text);
  return true;
}

}  // namespace kvd::files
