// What a file is taken for, by its name and its beginning. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/foundation/encoding/csv.h"

namespace kvd::files {

// What the user says of a file. The rest is guessed.
struct Hints {
  std::string format;  // csv, tsv, jsonl, json-array, text or value
  std::string encoding;
  std::string legacy_encoding;  // replaces the guess for a file that is not Unicode
  std::string line_end;         // lf or cr
  std::optional<char> delimiter;
  std::optional<bool> header, quotes, trim, comments, backslashes;
  std::optional<size_t> skip;
  std::vector<std::string> columns;
  bool ragged = false;
  bool empty_rows = false;
  std::string records;  // the JSON array that holds the records: a.b, or a JSON pointer
  bool decimal_comma = false;
};

struct Shape {
  enum class Kind {
    kTable,
    kJsonLines,
    kJsonValues,  // one after the other, each on any number of lines
    kJsonArray,
    kKeysAndValues,  // as kvctl export writes them
    kText,
    kValue
  };
  Kind kind = Kind::kValue;
  std::string compression;
  std::string encoding;
  char line_end = '\n';
  size_t skip = 0;                   // lines at the beginning that are left out
  std::vector<std::string> records;  // kJsonArray: the names that lead to the array
  std::vector<std::string> notes;    // for the user: guesses that need a check

  // Of a table.
  CsvDialect dialect;
  bool comments = false;             // see IsComment
  size_t comments_until = SIZE_MAX;  // lines at the beginning among which # always marks a comment
  size_t width = 0;                  // fields of a typical row
  bool empty_rows = false;           // a row whose fields are all empty is stored
  bool ragged = false;               // a row may have fewer fields than there are columns
  std::vector<std::string> header;   // as in the file; empty: it has none
  std::vector<std::string> columns;  // all different
};

// The name of a format that has records, but is not read here; empty: it is none of them.
std::string ForeignFormat(std::string_view head);
// Sets all but compression and encoding. `head`: whole lines, in UTF-8.
absl::Status GuessShape(const std::string& name, std::string_view head, const Hints& hints,
                        Shape* shape);
// Sets the fields of a table, and `skip`. Gives whether the lines by themselves look like a table.
bool GuessTable(const std::vector<std::string_view>& lines, const Hints& hints, Shape* shape);
// Whether a line of a table is a comment. `index`: from 0. Where comments were guessed, a line
// below the leading ones is a row if it has a row's fields and no space after the #, as in
// #1001,10.
bool IsComment(const Shape& shape, size_t index, std::string_view line);
// Whether each line of a row that spans lines would be a whole row without quoting, which suggests
// a stray quote.
bool LinesLookLikeRows(const Shape& shape, std::string_view lines);
// One line, for people.
std::string Describe(const Shape& shape);

}  // namespace kvd::files
