// Seeded files of all shapes, read in pieces of all sizes.
#include "client/tools/file_import/record_file.h"

#include <random>

#include "gtest/gtest.h"

namespace kvd::files {
namespace {

using Rows = std::vector<std::vector<std::string>>;

std::string Soup(std::mt19937& random, size_t pieces_max) {
  const std::vector<std::string> pieces = {",", ";", "\t", "\"", "\n",     "\r",  "\r\n",
                                           " ", "#", "a",  "1",  "2030",   "é",   "{",
                                           "}", "[", "]",  "\\", "\"k\":", "sep="};
  std::string text;
  for (size_t n = random() % pieces_max; n > 0; --n) text += pieces[random() % pieces.size()];
  return text;
}

// The cells of each record, then its text and its fault; at last the error, if there is one.
Rows Read(std::string_view file, size_t piece, const Hints& hints) {
  Bytes bytes([&](std::string* out) {
    out->append(file.substr(0, piece));
    file.remove_prefix(std::min(piece, file.size()));
    return absl::OkStatus();
  });
  auto records = RecordFile::Open("file", bytes, hints);
  if (!records.ok()) return {{records.status().ToString()}};
  Rows rows;
  for (FileRecord record; records->Next(&record);)
    rows.emplace_back(record.cells).push_back(record.text + record.fault);
  if (!records->status().ok()) rows.push_back({records->status().ToString()});
  return rows;
}

TEST(RecordFile, AnyCellsComeBackBeyondTheBytesThatAreGuessedFrom) {
  std::mt19937 random(1);
  std::string file = "id,a,b\r\n";
  Rows rows;
  while (file.size() < (2 << 20)) {
    rows.push_back({std::to_string(rows.size()), Soup(random, 9), Soup(random, 9)});
    file += JoinCsv(rows.back()) + "\r\n";
    rows.back().emplace_back();
  }
  EXPECT_TRUE(Read(file, 7, {.format = "csv"}) == rows);
}

TEST(RecordFile, AnArrayIsReadAcrossPieces) {
  std::string item = R"({"a": ["]\"\\", {}]})", file = "[7";
  Rows rows = {{"7"}};
  for (; file.size() < (2 << 20); file += " ,\n" + item) rows.push_back({item});
  EXPECT_TRUE(Read(file + "]", 5, {}) == rows);
  EXPECT_EQ(Read(file, 5, {}).size(), rows.size() + 1);
}

TEST(RecordFile, ArbitraryBytesAreReadAlikeInAnyPieces) {
  const std::vector<std::string> formats = {"", "", "csv", "tsv", "jsonl", "json-array", "text"};
  std::mt19937 random(2);
  for (int i = 0; i < 30'000; ++i) {
    std::string file = Soup(random, 30);
    if (i % 5 == 0) file.insert(random() % (file.size() + 1), 1, static_cast<char>(random()));
    Hints hints{.format = formats[random() % formats.size()]};
    ASSERT_EQ(Read(file, 1, hints), Read(file, 100, hints)) << file;
  }
}

}  // namespace
}  // namespace kvd::files
