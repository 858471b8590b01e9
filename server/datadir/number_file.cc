#include "server/datadir/number_file.h"

#include <fstream>
#include <sstream>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "proto/foundation/base/files.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/foundation/runtime/durable_file.h"

namespace kvd::server {
namespace {

constexpr char kNumbersChecksum[] = "checksum ";

}  // namespace

std::string FormatNumbers(const NumberRows& rows) {
  std::string text;
  for (const std::vector<uint64_t>& row : rows)
    absl::StrAppend(&text, absl::StrJoin(row, " "), "\n");
  return absl::StrCat(text, kNumbersChecksum, Crc32c(text), "\n");
}

std::optional<NumberRows> ParseNumbers(const std::string& text, size_t columns) {
  NumberRows rows;
  std::istringstream in(text);
  std::string line;
  while (std::getline(in, line) && line.rfind(kNumbersChecksum, 0) != 0) {
    std::vector<uint64_t>& row = rows.emplace_back();
    for (absl::string_view word : absl::StrSplit(line, ' ')) {
      if (!absl::SimpleAtoi(word, &row.emplace_back())) return std::nullopt;
    }
    if (row.size() != columns) return std::nullopt;
  }
  // Nothing is missing, nothing follows, and no number is written in another way.
  if (FormatNumbers(rows) != text) return std::nullopt;
  return rows;
}

absl::Status WriteNumbers(const std::string& directory, const std::string& name,
                          const NumberRows& rows) {
  return ReplaceFile(directory, name, FormatNumbers(rows));
}

NumberRows ReadNumbers(const std::string& directory, const std::string& name, size_t columns) {
  std::ifstream file(directory + "/" + name, std::ios::binary);
  std::string text = ReadAll(file);
  return ParseNumbers(text, columns).value_or(NumberRows());
}

}  // namespace kvd::server
