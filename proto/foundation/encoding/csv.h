// Rows of CSV as RFC 4180 has them, with any delimiter. Pure; needs the C++ library alone.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kvd {

struct CsvDialect {
  char delimiter = ',';
  bool quotes = true;        // false: a quote is a character like any other
  bool trims = false;        // spaces around a field are not part of it
  bool backslashes = false;  // within quotes, \" is a quote and \\ a backslash
};

// Splits rows into fields, line by line.
class CsvParser {
 public:
  enum class Row { kWhole, kOpen, kMalformed };
  explicit CsvParser(const CsvDialect& dialect) : dialect_(dialect) {}

  // `line` includes its line end, if it has one. kOpen: it ends within quotes, and the next line
  // continues the row. kMalformed: text follows a closing quote.
  Row Feed(std::string_view line) {
    if (!open_) {
      fields_.clear();
      quoted_.clear();
    }
    size_t end = line.find_last_not_of("\r\n") + 1;
    for (size_t at = 0;; ++at) {
      if (!open_) {
        fields_.emplace_back();
        at = SkipSpaces(line, at);
        open_ = dialect_.quotes && at < end && line[at] == '"';
        if (open_) {
          quoted_.push_back(fields_.size() - 1);
          ++at;
        }
      }
      if (open_) {
        at = SkipSpaces(line, TakeQuoted(line, at));
        if (open_) return Row::kOpen;
        if (at < end && line[at] != dialect_.delimiter) return Row::kMalformed;
      } else {
        size_t stop = std::min(line.find(dialect_.delimiter, at), end);
        std::string& field = fields_.back().assign(line.substr(at, stop - at));
        if (dialect_.trims) field.resize(field.find_last_not_of(' ') + 1);
        at = stop;
      }
      if (at >= end) return Row::kWhole;
    }
  }
  std::vector<std::string>& fields() { return fields_; }
  // The ascending positions of the fields that were in quotes.
  const std::vector<size_t>& quoted() const { return quoted_; }

 private:
  size_t SkipSpaces(std::string_view line, size_t at) const {
    return dialect_.trims ? std::min(line.find_first_not_of(' ', at), line.size()) : at;
  }
  // Gives the position behind the closing quote, or the line's size.
  size_t TakeQuoted(std::string_view line, size_t at) {
    for (;; ++at) {
      size_t quote = dialect_.backslashes ? line.find_first_of("\"\\", at) : line.find('"', at);
      quote = std::min(quote, line.size());
      fields_.back().append(line.substr(at, quote - at));
      if (quote == line.size()) return quote;
      if (line[quote] == '\\') {
        at = line.find_first_of("\"\\", quote + 1) == quote + 1 ? quote + 1 : quote;
        fields_.back() += line[at];
        continue;
      }
      at = quote + 1;
      open_ = at < line.size() && line[at] == '"';
      if (!open_) return at;
      fields_.back() += '"';
    }
  }

  CsvDialect dialect_;
  bool open_ = false;
  std::vector<std::string> fields_;
  std::vector<size_t> quoted_;
};

// The fields of one row; nothing if its quotes are wrong.
inline std::optional<std::vector<std::string>> SplitCsv(std::string_view row,
                                                        char delimiter = ',') {
  CsvParser parser({delimiter});
  if (parser.Feed(row) != CsvParser::Row::kWhole) return std::nullopt;
  return std::move(parser.fields());
}

// Without a line end. Never empty if there is a field: an empty line is no row. An empty field is
// quoted if its position is among the ascending `texts`: SQL then reads it as text, not as NULL.
template <class Fields>
std::string JoinCsv(const Fields& fields, char delimiter = ',',
                    const std::vector<size_t>& texts = {}) {
  auto is_special = [=](char c) { return c == delimiter || c == '"' || c == '\r' || c == '\n'; };
  std::string row;
  size_t position = 0;
  for (std::string_view field : fields) {
    if (std::any_of(field.begin(), field.end(), is_special) ||
        (field.empty() &&
         (fields.size() == 1 || std::binary_search(texts.begin(), texts.end(), position)))) {
      row += '"';
      for (char c : field) row.append(c == '"' ? 2 : 1, c);
      row += '"';
    } else {
      row += field;
    }
    row += delimiter;
    ++position;
  }
  if (!row.empty()) row.pop_back();
  return row;
}

}  // namespace kvd
