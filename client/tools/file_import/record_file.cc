#include "client/tools/file_import/record_file.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/tools/file_import/json.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/byte_search.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::files {
namespace {

constexpr size_t kGuessedBytes = 1 << 20;

std::string TooLong() {
  return absl::StrCat("the record has more than ", kValueBytesMax, " bytes, the value size limit");
}

// The beginning, in whole lines where it has any.
std::string_view HeadOf(Bytes* bytes) {
  for (size_t size = kGuessedBytes;; size *= 2) {
    std::string_view head = bytes->Peek(size).substr(0, size);
    if (head.size() < size) return head;
    if (size_t end = head.find_last_of("\r\n"); end != head.npos) return head.substr(0, end + 1);
    // An export is recognized by its whole first line, where a byte of the value takes up to six.
    if (!head.starts_with("{\"key") || size > size_t{6} * kValueBytesMax) return head;
  }
}

void NoteGuessedEncoding(std::string_view head, Shape* shape) {
  if (shape->encoding.starts_with("UTF-")) return;
  shape->notes.push_back(absl::StrCat(
      "the encoding ", shape->encoding, " is a guess, and gives: ", NonAsciiSample(head),
      "; if that is garbled, import with --encoding, such as Windows-1250 (Central European), "
      "Windows-1251 (Cyrillic) or Shift_JIS"));
}

// --columns names by position, so a name that the header has elsewhere is most likely a mistake.
absl::Status CheckRenamedColumns(const Hints& hints, Shape* shape) {
  auto normalized = [](std::vector<std::string> names) {
    for (std::string& name : names) name = absl::AsciiStrToLower(absl::StripAsciiWhitespace(name));
    while (!names.empty() && names.back().empty()) names.pop_back();
    return names;
  };
  std::vector<std::string> header = normalized(shape->header), given = normalized(hints.columns);
  bool moves = false;
  for (size_t i = 0; i < std::min(header.size(), given.size()); ++i)
    moves |= !given[i].empty() && given[i] != header[i] && std::ranges::count(header, given[i]) > 0;
  if (!moves) return absl::OkStatus();
  std::string problem =
      absl::StrCat("--columns renames by position and moves no data, but the header is ",
                   Printable(JoinCsv(shape->header), /*bytes_max=*/300));
  if (!std::ranges::is_permutation(header, given)) {
    shape->notes.push_back("warning: " + problem);
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      problem +
      ": leave out --columns, and add the file to a table of another order with a --prefix below "
      "the table's, such as TABLE/2/; if the header is wrong, drop it with --header no --skip 1");
}

// Faster than assign, which must allow for overlapping texts.
void SetCell(const char* text, size_t bytes, std::string* cell) {
  cell->clear();
  cell->append(text, bytes);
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
  const bool is_legacy = hints.encoding.empty() && !hints.legacy_encoding.empty() &&
                         !shape.encoding.empty() && !shape.encoding.starts_with("UTF-");
  if (is_legacy) shape.encoding = hints.legacy_encoding;
  if (shape.encoding.empty() && !hints.format.empty()) shape.encoding = "UTF-8";
  absl::Status status;
  if (!shape.encoding.empty()) {
    bytes = Decode(std::move(bytes), shape.encoding);
    if (hints.encoding.empty()) NoteGuessedEncoding(HeadOf(&bytes), &shape);
    status = GuessShape(name, HeadOf(&bytes), hints, &shape);
  }
  status.Update(bytes.status());
  status.Update(CheckRenamedColumns(hints, &shape));
  if (!status.ok()) return status;
  RecordFile file(std::move(bytes), shape);
  for (std::string fault; file.lines_ < shape.skip && !file.NextLine(&fault).empty();)
    file.omissions_.Add(Omissions::kSkipped, file.lines_);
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
  bool is_text = shape_.kind == Shape::Kind::kText;
  for (std::string_view line; !(line = NextLine(&record->fault)).empty();) {
    if (!is_text && record->fault.empty() && IsBlank(line)) {
      omissions_.Add(Omissions::kBlank, lines_);
      continue;
    }
    record->line = record->number = lines_;
    record->text = line.substr(0, line.find_last_not_of("\r\n") + 1);
    if (is_text && !IsUtf8(line))
      record->doubt = "this line is not valid UTF-8, and is stored unchanged; see --encoding";
    return true;
  }
  return false;
}

void RecordFile::FitToColumns(FileRecord* record) const {
  std::vector<std::string>& cells = record->cells;
  size_t columns = shape_.columns.size();
  while (cells.size() > columns && IsBlank(cells.back())) cells.pop_back();
  if (cells.size() > columns || (cells.size() < columns && !shape_.ragged)) {
    const char* advice = cells.size() < columns ? "; --ragged accepts short rows"
                         : columns == 1         ? "; quote the value, or set another --delimiter"
                                                : "; check --delimiter and the quotes";
    record->fault =
        absl::StrCat("the row has ", cells.size(), " fields, the table has ", columns, advice);
  }
  cells.resize(columns);
}

bool RecordFile::SplitPlainRow(std::string_view line, FileRecord* record) const {
  while (!line.empty() && (line.back() == '\n' || line.back() == '\r')) line.remove_suffix(1);
  std::vector<std::string>& cells = record->cells;
  if (shape_.dialect.trims || line.empty() || shape_.columns.empty()) return false;
  cells.resize(shape_.columns.size());
  const char delimiter = shape_.dialect.delimiter;
  size_t cell = 0, start = 0;
  uint64_t non_ascii = 0;
  for (size_t at = 0; at < line.size(); at += ByteWord::kBytes) {
    // The last word overlaps the one before it, or is padded.
    const size_t left = line.size() - at, bytes = std::min(left, ByteWord::kBytes);
    char padded[ByteWord::kBytes] = {};
    const bool is_short = line.size() < ByteWord::kBytes;
    if (is_short) line.copy(padded, bytes);
    const size_t overlap = is_short ? 0 : ByteWord::kBytes - bytes;
    const ByteWord word(is_short ? padded : line.data() + at - overlap);
    if ((word.Equal('"') | word.Equal('\r') | word.Equal('\n')) != 0) return false;
    non_ascii |= word.NonAscii();
    for (uint64_t ends = word.Equal(delimiter) >> 8 * overlap; ends != 0; ends &= ends - 1) {
      const size_t end = at + ByteWord::First(ends);
      if (cell + 1 == cells.size() || end >= line.size()) return false;
      SetCell(line.data() + start, end - start, &cells[cell++]);
      start = end + 1;
    }
  }
  if (cell + 1 != cells.size() || (non_ascii != 0 && !IsUtf8(line))) return false;
  SetCell(line.data() + start, line.size() - start, &cells[cell]);
  record->plain = line;
  return true;
}

bool RecordFile::ParseRow(std::string_view line, FileRecord* record) {
  record->quoted.clear();
  if (SplitPlainRow(line, record)) return true;
  CsvParser parser(shape_.dialect);
  CsvParser::Row row = parser.Feed(line);
  std::string spanned(row == CsvParser::Row::kOpen ? line : "");
  auto advice = [&] {
    bool escapes = spanned.find("\\\"") != spanned.npos || line.find("\\\"") != line.npos;
    return escapes && !shape_.dialect.backslashes ? R"(; --backslashes yes reads \" as a quote)"
                                                  : "; --quotes no reads quotes as text";
  };
  for (; row == CsvParser::Row::kOpen; row = parser.Feed(line)) {
    line = NextLine(&record->fault);
    if (line.empty() || spanned.append(line).size() > kValueBytesMax || !record->fault.empty())
      return Fail(absl::StrCat("a quote in line ", record->line, " is not closed", advice()));
  }
  record->cells.swap(parser.fields());
  record->quoted = parser.quoted();
  if (row == CsvParser::Row::kMalformed)
    record->fault = absl::StrCat("text follows a closing quote in line ", lines_, advice());
  if (!spanned.empty() && LinesLookLikeRows(shape_, spanned)) {
    record->doubt =
        "a quote joins lines that look like separate rows; --quotes no reads quotes as text";
  }
  return true;
}

std::optional<Omissions::Reason> RecordFile::OmissionOf(const FileRecord& record,
                                                        bool blank_line) const {
  const std::vector<std::string>& cells = record.cells;
  if (!record.fault.empty()) return std::nullopt;
  bool header_is_ahead = !shape_.header.empty() && omissions_.count(Omissions::kHeader) == 0;
  if (std::all_of(cells.begin(), cells.end(), IsBlank)) {
    // In a table of one column, a blank line is a row with an empty field.
    if (blank_line && cells.size() == 1 && shape_.columns.size() != 1) return Omissions::kBlank;
    if (header_is_ahead || shape_.columns.empty()) return Omissions::kBlank;
    return shape_.empty_rows ? std::nullopt : std::optional(Omissions::kEmptyRow);
  }
  if (cells != shape_.header) return std::nullopt;
  if (header_is_ahead) return Omissions::kHeader;
  return cells.size() > 1 ? std::optional(Omissions::kRepeatedHeader) : std::nullopt;
}

bool RecordFile::NextRow(FileRecord* record) {
  for (std::string_view line; !(line = NextLine(&record->fault)).empty();) {
    record->line = record->number = lines_;
    record->plain = {};
    if (!record->fault.empty()) return true;
    if (IsComment(shape_, lines_ - 1, line)) {
      omissions_.Add(Omissions::kComment, lines_);
      continue;
    }
    bool blank_line = IsBlank(line), marked = shape_.comments && line.starts_with('#');
    if (!ParseRow(line, record)) return false;
    uint64_t continued = lines_ - record->line;
    if (auto reason = OmissionOf(*record, blank_line)) {
      omissions_.Add(*reason, record->line, 1 + continued);
      record->doubt = nullptr;
      continue;
    }
    if (continued > 0) omissions_.Add(Omissions::kContinued, record->line + 1, continued);
    if (marked) {
      record->doubt =
          "this line begins with # but has the fields of a row, and is stored; --comments yes "
          "leaves such lines out";
    }
    if (!record->fault.empty() || !record->plain.empty()) return true;
    if (std::all_of(record->cells.begin(), record->cells.end(), IsUtf8)) {
      FitToColumns(record);
    } else {
      record->fault = "the row is not valid UTF-8: see --encoding";
    }
    return true;
  }
  return false;
}

bool RecordFile::Next(FileRecord* record) {
  record->fault.clear();
  record->doubt = nullptr;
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
  if (record->fault.empty() && !tables::ClassifyJson(record->text, &record->json))
    record->fault = std::string(JsonFields(record->text).status().message());
  if (!by_line) record->text = JsonLine(record->text);
  return true;
}

}  // namespace kvd::files
