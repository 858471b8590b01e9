// Delimiter, quoting, title and header of a table, from its first lines.
#include <algorithm>
#include <map>
#include <set>
#include <span>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/tools/file_import/shape.h"
#include "client/tools/types/local_forms.h"
#include "mapreduce/sql/values/figures.h"

namespace kvd::files {
namespace {

using Cells = std::vector<std::string>;
using Lines = std::vector<std::string_view>;

struct SampledRow {
  size_t line;  // from 0
  Cells cells;
  size_t filled;
};

struct Sample {
  std::vector<SampledRow> rows;  // without empty ones
  size_t malformed = 0;
  size_t width = 0;          // the most frequent number of fields above 1
  size_t of_width = 0;       // rows
  bool spans_lines = false;  // a quote is open at the end of some line

  // Rows that have the usual number of fields.
  size_t regular() const { return 3 * of_width < rows.size() ? rows.size() - of_width : of_width; }
};

Sample TakeSample(const Lines& lines, const Shape& shape) {
  Sample sample;
  CsvParser parser(shape.dialect);
  std::map<size_t, size_t> widths;
  for (size_t at = shape.skip; at < lines.size(); ++at) {
    if (IsComment(shape, at, lines[at])) continue;
    size_t first = at;
    CsvParser::Row row = parser.Feed(lines[at]);
    sample.spans_lines |= row == CsvParser::Row::kOpen;
    while (row == CsvParser::Row::kOpen && ++at < lines.size()) row = parser.Feed(lines[at]);
    const Cells& cells = parser.fields();
    size_t filled = cells.size() - std::count(cells.begin(), cells.end(), "");
    if (row == CsvParser::Row::kMalformed) ++sample.malformed;
    if (row != CsvParser::Row::kWhole || filled == 0) continue;
    sample.rows.push_back({first, cells, filled});
    if (cells.size() > 1 && ++widths[cells.size()] > sample.of_width) {
      sample.width = cells.size();
      ++sample.of_width;
    }
  }
  return sample;
}

// A number, a date or a time, rather than a name.
bool IsFigure(const std::string& cell) {
  auto digits = std::count_if(cell.begin(), cell.end(), absl::ascii_isdigit);
  auto letters = std::count_if(cell.begin(), cell.end(), absl::ascii_isalpha);
  return digits > 2 * letters && !absl::ascii_isalpha(cell[0]);
}

bool IsYear(const std::string& cell) { return cell.size() == 4 && cell > "1800" && cell < "2200"; }

bool IsTime(const std::string& cell) { return sql::FigureOf(cell) == sql::Figure::kTime; }

// Whether the cell is one of three neighbours that count years, up or down.
bool IsAmongYears(const Cells& row, size_t column) {
  auto year = [&row](size_t at) {
    int number = 0;
    return at < row.size() && IsYear(row[at]) && absl::SimpleAtoi(row[at], &number) ? number : 0;
  };
  for (size_t at = column - std::min<size_t>(column, 2); at <= column; ++at) {
    const int step = year(at + 1) - year(at);
    if (year(at) != 0 && step != 0 && std::abs(step) <= 10 && year(at + 2) - year(at + 1) == step)
      return true;
  }
  return false;
}

// Such as 202401 or 20240131.
bool IsCompactPeriod(const std::string& cell) {
  return (cell.size() == 6 || cell.size() == 8) && std::ranges::all_of(cell, absl::ascii_isdigit) &&
         IsYear(cell.substr(0, 4)) && cell.substr(4, 2) >= "01" && cell.substr(4, 2) <= "12";
}

// Whether the periods are successive days, months, quarters or years. Two identifiers of six digits
// can look like months too, but they are seldom that close.
bool AreSuccessivePeriods(const std::string& a, const std::string& b) {
  auto month = [](const std::string& cell) {
    return 12 * std::stoi(cell.substr(0, 4)) + std::stoi(cell.substr(4, 2));
  };
  if (a == b || a.size() != b.size() || !IsCompactPeriod(a) || !IsCompactPeriod(b)) return false;
  const int step = std::abs(month(a) - month(b));
  return step <= 1 || step == 3 || step == 12;
}

// Whether the cell is one of two neighbours that are such periods.
bool IsAmongPeriods(const Cells& row, size_t column) {
  auto pairs_with = [&](size_t at) {
    return at < row.size() && AreSuccessivePeriods(row[at], row[column]);
  };
  return pairs_with(column - 1) || pairs_with(column + 1);
}

// Whether both are codes of one pattern, such as AD and DE, or r/1 and r/2.
bool AreLikeCodes(const std::string& a, const std::string& b) {
  auto kind = [](char c) {
    return absl::ascii_isdigit(c) ? '0' : absl::ascii_isupper(c) ? 'A' : c;
  };
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [&](char x, char y) { return kind(x) == kind(y); });
}

// Above 0: the first row names the columns. Below: it is data. 0: nothing tells.
int HeaderEvidence(std::span<const SampledRow> rows) {
  const Cells& first = rows[0].cells;
  int evidence = 0;
  for (size_t column = 0; column < first.size(); ++column) {
    const std::string& cell = first[column];
    if (tables::IsGeneratedMarker(cell) || cell == "N/A") continue;
    const bool is_compact = IsAmongPeriods(first, column), is_time = is_compact || IsTime(cell);
    size_t figures = 0, years = 0, times = 0, filled = 0, equal = 0, alike = 0;
    for (const SampledRow& row : rows.subspan(1)) {
      if (column >= row.cells.size() || row.cells[column].empty() || row.cells == first) continue;
      ++filled;
      figures += IsFigure(row.cells[column]);
      years += IsYear(row.cells[column]);
      times += is_compact ? row.cells[column].size() == cell.size()
                          : is_time && IsTime(row.cells[column]);
      equal += row.cells[column] == cell;
      alike += AreLikeCodes(row.cells[column], cell);
    }
    const bool counts_years =
        rows.size() > 1 && IsAmongYears(first, column) && !IsAmongYears(rows[1].cells, column);
    const bool is_other_time = is_time && filled > 2 * times;
    const bool names_period = counts_years || (is_other_time && 2 * figures > filled);
    if (names_period) ++evidence;
    if (names_period || is_other_time || (IsYear(cell) && filled > 2 * years)) continue;
    if (IsFigure(cell) || equal > 0 || (alike > 1 && alike == filled)) {
      --evidence;
    } else if (!cell.empty() && 2 * figures > filled) {
      ++evidence;
    }
  }
  return evidence;
}

// Whether each line with a comma is a single number, such as 1,5.
bool HasOnlyDecimalCommas(const Lines& lines, const Shape& shape) {
  for (size_t at = shape.skip; at < lines.size(); ++at) {
    std::string_view line = lines[at].substr(0, lines[at].find_last_not_of(" \r\n") + 1);
    if (line.find(',') != line.npos && !IsComment(shape, at, lines[at]) &&
        !tables::StandardNumber(line, ','))
      return false;
  }
  return true;
}

// The one that splits most rows alike. The comma is last: it is common within fields.
char GuessDelimiter(const Lines& lines, const Hints& hints, Shape shape) {
  char best = ',';
  size_t most = 0;
  shape.dialect.trims = true;
  // If every line begins with #, they cannot all be comments.
  auto is_marked = [](std::string_view line) { return line.starts_with('#'); };
  if (std::all_of(lines.begin(), lines.end(), is_marked)) shape.comments = false;
  for (char delimiter : {'\t', ';', '|', ','}) {
    shape.dialect.delimiter = delimiter;
    Sample sample = TakeSample(lines, shape);
    // What splits few of the rows is text within one column.
    if (sample.of_width <= most || 3 * sample.of_width < sample.rows.size()) continue;
    most = sample.of_width;
    best = delimiter;
  }
  return best == ',' && hints.decimal_comma && HasOnlyDecimalCommas(lines, shape) ? ';' : best;
}

// Chooses backslash escapes, or no quoting, where RFC 4180 does not fit. Gives the sample.
Sample GuessQuoting(const Lines& lines, const Hints& hints, Shape* shape) {
  Sample sample = TakeSample(lines, *shape);
  auto has_escape = [](std::string_view line) { return line.find("\\\"") != line.npos; };
  if (!hints.backslashes && std::any_of(lines.begin(), lines.end(), has_escape)) {
    shape->dialect.backslashes = true;
    Sample escaped = TakeSample(lines, *shape);
    shape->dialect.backslashes =
        escaped.malformed <= sample.malformed && escaped.regular() > sample.regular();
    if (shape->dialect.backslashes) sample = std::move(escaped);
  }
  if (hints.quotes || shape->dialect.delimiter != '\t') return sample;
  if (sample.malformed == 0 && !sample.spans_lines) return sample;
  // Most TSV has no quoting. A field that really spans lines leaves short lines without it.
  shape->dialect.quotes = false;
  Sample plain = TakeSample(lines, *shape);
  auto is_short = [&plain](const SampledRow& row) { return row.cells.size() != plain.width; };
  auto table = std::find_if_not(plain.rows.begin(), plain.rows.end(), is_short);
  shape->dialect.quotes = sample.malformed == 0 && (table == plain.rows.end() ||
                                                    std::any_of(table, plain.rows.end(), is_short));
  return shape->dialect.quotes ? sample : plain;
}

bool HasSpaceAfterMark(std::string_view line) { return line.find_first_of(" #\r\n", 1) == 1; }

// For a file that begins with #: decides which of those lines are comments. `sample` has none of
// them.
void GuessComments(const Lines& lines, const Sample& sample, Shape* shape) {
  auto cells_of = [&](size_t at) {
    return SplitCsv(lines[at], shape->dialect.delimiter).value_or(Cells());
  };
  size_t at = shape->skip;
  // A first column may be called #, or hold such values.
  bool above_header =
      !sample.rows.empty() && HasSpaceAfterMark(lines[at]) && HeaderEvidence(sample.rows) > 0;
  if (sample.rows.empty() || (cells_of(at).size() == sample.width && !above_header)) {
    while (sample.rows.empty() && at < lines.size() && HasSpaceAfterMark(lines[at])) ++at;
    shape->comments = at > shape->skip;
    shape->comments_until = at;
    if (at < lines.size()) shape->width = cells_of(at).size();
    return;
  }
  shape->width = std::max<size_t>(sample.width, 1);
  for (; at < sample.rows.front().line && !above_header; ++at) {
    Cells cells = cells_of(at);
    if (cells.size() == shape->width && sample.width > 1 && !HasSpaceAfterMark(lines[at]) &&
        lines[at][0] == '#' && IsFigure(cells[0]))
      break;
  }
  shape->comments_until = above_header ? sample.rows.front().line : at;
}

void GuessDialect(const Lines& lines, const Hints& hints, Shape* shape) {
  std::string_view first = shape->skip < lines.size() ? lines[shape->skip] : "";
  CsvDialect& dialect = shape->dialect;
  shape->comments = hints.comments.value_or(first.starts_with('#'));
  dialect.quotes = hints.quotes.value_or(true);
  dialect.backslashes = hints.backslashes.value_or(false);
  bool declared = first.starts_with("sep=") && first.find_first_of("\r\n") == 5;  // by Excel
  if (declared) ++shape->skip;
  dialect.delimiter = hints.delimiter.value_or(hints.format == "tsv" ? '\t'
                                               : declared            ? first[4]
                                                          : GuessDelimiter(lines, hints, *shape));
  Sample sample = GuessQuoting(lines, hints, shape);
  if (shape->comments && !hints.comments) GuessComments(lines, sample, shape);
  if (sample.rows.empty()) return;
  const Cells& cells = sample.rows.back().cells;
  auto padded = [](const std::string& cell) { return cell.starts_with(' '); };
  const Cells& top = sample.rows.front().cells;
  dialect.trims =
      hints.trim.value_or(top.size() > 1 && std::all_of(top.begin() + 1, top.end(), padded) &&
                          std::any_of(cells.begin(), cells.end(), padded));
}

// Whether `rows` are a table, rather than the rest of a single column whose text has delimiters.
bool IsTableBelowTitle(std::span<const SampledRow> rows, size_t titles, int evidence) {
  auto is_wide = [](const SampledRow& row) { return row.cells.size() > 1; };
  auto wide = static_cast<size_t>(std::count_if(rows.begin(), rows.end(), is_wide));
  if (wide < 2 || 2 * wide <= rows.size()) return false;
  bool is_prose = rows[0].cells[1].starts_with(' ');
  return evidence > 0 || !is_prose || wide > titles;
}

// How many rows stand above the header, as a title does.
size_t TitleRows(const Sample& sample) {
  constexpr size_t kRowsMax = 20;
  for (size_t i = 0; i < std::min(sample.rows.size(), kRowsMax); ++i) {
    const SampledRow& row = sample.rows[i];
    if (row.filled == 1 || 2 * row.cells.size() <= sample.width) continue;
    auto rows = std::span(sample.rows).subspan(i);
    int evidence = HeaderEvidence(rows);
    bool padded_title = sample.rows[0].cells.size() > 1;
    return evidence >= 0 && (padded_title || IsTableBelowTitle(rows, i, evidence)) ? i : 0;
  }
  return 0;
}

// A column without a name is called column_N, a name that comes again NAME_N.
Cells UniqueNames(Cells names) {
  std::set<std::string> taken;
  for (size_t i = 0; i < names.size(); ++i) {
    absl::StripAsciiWhitespace(&names[i]);
    if (names[i].empty()) names[i] = absl::StrCat("column_", i + 1);
    while (!taken.insert(names[i]).second) absl::StrAppend(&names[i], "_", i + 1);
  }
  return names;
}

}  // namespace

bool IsComment(const Shape& shape, size_t index, std::string_view line) {
  if (!shape.comments || !line.starts_with('#')) return false;
  if (index < shape.comments_until || line.size() == 1 || HasSpaceAfterMark(line)) return true;
  CsvParser parser(shape.dialect);
  return parser.Feed(line) == CsvParser::Row::kWhole && parser.fields().size() != shape.width;
}

bool LinesLookLikeRows(const Shape& shape, std::string_view lines) {
  for (std::string_view rest = lines; !rest.empty();) {
    std::string_view line = rest.substr(0, std::min(rest.find(shape.line_end), rest.size()) + 1);
    rest.remove_prefix(line.size());
    auto fields =
        static_cast<size_t>(std::count(line.begin(), line.end(), shape.dialect.delimiter)) + 1;
    if (fields != shape.columns.size()) return false;
  }
  return shape.columns.size() > 1;
}

bool GuessTable(const Lines& lines, const Hints& hints, Shape* shape) {
  shape->kind = Shape::Kind::kTable;
  shape->empty_rows = hints.empty_rows;
  GuessDialect(lines, hints, shape);
  Sample sample = TakeSample(lines, *shape);
  if (sample.rows.empty()) return false;
  size_t titles = hints.skip || hints.header == false ? 0 : TitleRows(sample);
  auto rows = std::span(sample.rows).subspan(titles);
  if (titles > 0) shape->skip = rows[0].line;
  int evidence = HeaderEvidence(rows);
  bool has_header =
      hints.header.value_or(evidence >= (hints.columns.empty() ? 0 : 1) ||
                            std::ranges::is_permutation(rows[0].cells, hints.columns));
  if (has_header) shape->header = rows[0].cells;
  Cells names = shape->header;
  size_t used = 0;  // columns up to the last one with a value
  for (const SampledRow& row : rows) {
    for (size_t i = used; i < row.cells.size(); ++i) used = row.cells[i].empty() ? used : i + 1;
  }
  names.resize(has_header ? std::min(used, names.size()) : used);
  shape->columns = UniqueNames(hints.columns.empty() ? names : hints.columns);
  shape->ragged = hints.ragged || !has_header;
  bool regular = rows.size() > 1 && 10 * sample.of_width >= 9 * (rows.size() + sample.malformed);
  // Prose and logs have commas too.
  bool plain_names = evidence == 0 && lines[rows[0].line].find(' ') == std::string_view::npos;
  return regular &&
         (evidence > 0 || plain_names || (shape->dialect.delimiter == '\t' && titles == 0));
}

}  // namespace kvd::files
