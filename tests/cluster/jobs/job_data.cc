#include "tests/cluster/jobs/job_data.h"

#include <algorithm>
#include <filesystem>
#include <random>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "proto/foundation/base/check.h"
#include "proto/types/key_range.h"
#include "tests/cluster/harness/process.h"
#include "tests/mapreduce/bench_data.h"

namespace kvd {
namespace {

constexpr size_t kRowBytes = 2'000;

std::vector<std::string> FilesUnder(const char* directory) {
  std::vector<std::string> paths;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory)) {
    if (entry.is_regular_file()) paths.push_back(entry.path());
  }
  std::sort(paths.begin(), paths.end());
  return paths;
}

std::string KeyAt(std::string_view prefix, size_t number) {
  return absl::StrFormat("%s%07d", std::string(prefix), number);
}

size_t BytesOf(const Rows& rows) {
  size_t bytes = 0;
  for (const auto& [key, value] : rows) bytes += value.size();
  return bytes;
}

// Characters outside of ASCII become a letter: the references here know no punctuation among them.
std::string WithLetters(const std::string& text) {
  std::string out;
  out.reserve(text.size());
  bool wide = false;
  for (char c : text) {
    bool is_wide = static_cast<unsigned char>(c) >= 0x80;
    if (!is_wide) out.push_back(c);
    if (is_wide && !wide) out += "\xc3\xa9";
    wide = is_wide;
  }
  return out;
}

// Rows of whole lines, until there are so many bytes.
Rows TextOf(const std::vector<std::string>& paths, std::string_view prefix, size_t bytes) {
  Rows rows;
  size_t taken = 0;
  for (const std::string& path : paths) {
    if (taken >= bytes) break;
    std::string text = WithLetters(ReadAll(path));
    for (size_t at = 0; at < text.size() && taken < bytes;) {
      size_t end = std::min(text.find('\n', std::min(at + kRowBytes, text.size())), text.size());
      rows[KeyAt(prefix, rows.size())] = text.substr(at, end - at);
      taken += end - at;
      at = end;
    }
  }
  return rows;
}

}  // namespace

Rows HeaderText(std::string_view prefix, size_t bytes) {
  // NOLINTNEXTLINE(readability-identifier-naming): a constant, initialised once.
  static const std::vector<std::string> kHeaders = FilesUnder("/usr/include");
  Rows rows = TextOf(kHeaders, prefix, bytes);
  KVD_CHECK_MSG(BytesOf(rows) >= bytes, "/usr/include has too little text");
  return rows;
}

Rows LicenceText(std::string_view prefix) {
  return TextOf(FilesUnder("/usr/share/common-licenses"), prefix, SIZE_MAX);
}

Rows ZipfianText(std::string_view prefix, size_t bytes) {
  std::mt19937_64 random(1);
  mapreduce::WordSource words(&random);
  Rows rows;
  for (size_t taken = 0; taken < bytes; taken += kRowBytes) {
    std::string& text = rows[KeyAt(prefix, rows.size())];
    while (text.size() < kRowBytes) {
      text += words.Next();
      text += text.size() % 8 == 0 ? '\n' : ' ';
    }
  }
  return rows;
}

absl::Status PutRows(Client* client, const Rows& rows) {
  constexpr size_t kBatchBytes = 1 << 20;
  constexpr size_t kBatchRows = 1'000;
  WriteOptions apart;
  apart.atomic = false;
  std::vector<Operation> puts;
  size_t bytes = 0;
  auto flush = [&]() -> absl::Status {
    if (puts.empty()) return absl::OkStatus();
    absl::Status status = client->Batch(puts, apart).status();
    puts.clear();
    bytes = 0;
    return status;
  };
  for (const auto& [key, value] : rows) {
    puts.push_back(Operation::Put(key, value));
    bytes += key.size() + value.size();
    if (bytes < kBatchBytes && puts.size() < kBatchRows) continue;
    absl::Status status = flush();
    if (!status.ok()) return status;
  }
  return flush();
}

absl::StatusOr<Rows> RowsUnder(Client* client, std::string_view prefix, const ReadOptions& read) {
  ScanOptions options;
  options.start = std::string(prefix);
  options.end = PrefixEnd(std::string(prefix));
  options.read = read;
  auto scanner = client->Scan(options);
  Rows rows;
  while (scanner->Next()) rows[scanner->key().substr(prefix.size())] = scanner->value().bytes;
  if (!scanner->status().ok()) return scanner->status();
  return rows;
}

absl::StatusOr<Pairs> ResultOf(Jobs* jobs, uint64_t job) {
  auto rows = jobs->Result(job);
  Pairs all;
  while (rows->Next()) all.emplace_back(rows->key(), rows->value());
  if (!rows->status().ok()) return rows->status();
  return all;
}

JobSpec RecipeOver(std::string recipe, std::string input, JobOutput output,
                   JobCode::Parameters parameters) {
  JobSpec spec;
  spec.recipe = std::move(recipe);
  spec.inputs = {JobInput::Prefix(std::move(input))};
  spec.output = std::move(output);
  spec.parameters = std::move(parameters);
  return spec;
}

}  // namespace kvd
