// Writes the data of the job benchmarks to standard output: the same bytes each time.
//
//   mapreduce_data text BYTES        lines of 12 words, about 90 B, of tests/mapreduce/bench_data.h
//   mapreduce_data rows ROWS GROUPS  lines "g012345,6789012345": a group, and up to ten digits
//   mapreduce_data rare BYTES        a word that so much text has about ten times
#include <charconv>
#include <cinttypes>
#include <cstdio>
#include <cstring>
#include <random>
#include <string_view>

#include "tests/mapreduce/bench_data.h"

namespace kvd::mapreduce {
namespace {

constexpr uint64_t kValues = 10'000'000'000;
constexpr uint64_t kGroupsMax = 1'000'000;  // a group has six digits
constexpr uint32_t kRarest = 400'000;

void WriteText(uint64_t bytes) {
  constexpr int kWordsInLine = 12;
  std::mt19937_64 random(1);
  WordSource words(&random);
  for (uint64_t written = 0; written < bytes;) {
    for (int i = 1; i <= kWordsInLine; ++i) {
      std::string_view word = words.Next();
      std::fwrite(word.data(), 1, word.size(), stdout);
      std::fputc(i == kWordsInLine ? '\n' : ' ', stdout);
      written += word.size() + 1;
    }
  }
}

void WriteRows(uint64_t rows, uint64_t groups) {
  std::mt19937_64 random(2);
  for (uint64_t i = 0; i < rows; ++i) {
    uint64_t group = random() % groups;
    std::printf("g%06" PRIu64 ",%" PRIu64 "\n", group, random() % kValues);
  }
}

// The word of rank n comes once in 14 n words of 9 B.
void WriteRare(uint64_t bytes) {
  uint64_t rank = bytes / (14 * 9 * 10);
  std::puts(WordOf(static_cast<uint32_t>(rank < kRarest ? rank : kRarest)).c_str());
}

bool Number(const char* text, uint64_t most, uint64_t* number) {
  const char* end = text + std::strlen(text);
  auto [at, error] = std::from_chars(text, end, *number);
  if (error == std::errc() && at == end && *number >= 1 && *number <= most) return true;
  std::fprintf(stderr, "mapreduce_data: %s is no whole number from 1 to %" PRIu64 "\n", text, most);
  return false;
}

int Main(int argc, char** argv) {
  std::string_view what = argc > 1 ? argv[1] : "";
  uint64_t size = 0, groups = 0;
  bool rows = what == "rows" && argc == 4;
  if (!rows && !((what == "text" || what == "rare") && argc == 3)) {
    std::fprintf(stderr, "usage: mapreduce_data text BYTES | rows ROWS GROUPS | rare BYTES\n");
    return 2;
  }
  if (!Number(argv[2], UINT64_MAX, &size) || (rows && !Number(argv[3], kGroupsMax, &groups)))
    return 2;
  if (rows) WriteRows(size, groups);
  if (what == "text") WriteText(size);
  if (what == "rare") WriteRare(size);
  return std::fflush(stdout) == 0 && std::ferror(stdout) == 0 ? 0 : 1;
}

}  // namespace
}  // namespace kvd::mapreduce

int main(int argc, char** argv) { return kvd::mapreduce::Main(argc, argv); }
