// The jobs that kvd is held against, as programs of MR-MPI (Debian's libmrmpi-dev) are written:
// compiled and run by job_systems.py. Each process writes its own part of the result to
// OUT.RANK.
//
//   mpirun -np N mrmpi_jobs word-count|group-by|sort FILE OUT SCRATCH
#include <mpi.h>
#include <mrmpi/keyvalue.h>
#include <mrmpi/mapreduce.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <string>
#include <string_view>
#include <vector>

namespace {

using MAPREDUCE_NS::KeyValue;
using MAPREDUCE_NS::MapReduce;

constexpr int kLineBytesMax = 4096;
constexpr uint64_t kChunkBytes = 16 << 20;

void Emit(KeyValue* out, std::string_view key, int64_t number) {
  out->add(const_cast<char*>(key.data()), static_cast<int>(key.size()),
           reinterpret_cast<char*>(&number), sizeof(number));
}

// Calls `each` with every piece between separators that is not empty.
template <class Each>
void Split(std::string_view text, const char* separators, Each each) {
  for (size_t at = 0; (at = text.find_first_not_of(separators, at)) != text.npos;) {
    size_t end = std::min(text.find_first_of(separators, at), text.size());
    each(text.substr(at, end - at));
    at = end;
  }
}

// `size` counts the zero that the library puts behind a chunk.
std::string_view Chunk(const char* text, int size) { return {text, strnlen(text, size)}; }

void Words(int, char* text, int size, KeyValue* out, void*) {
  Split(Chunk(text, size), " \n", [out](std::string_view word) { Emit(out, word, 1); });
}

void Fields(int, char* text, int size, KeyValue* out, void*) {
  Split(Chunk(text, size), "\n", [out](std::string_view line) {
    size_t comma = line.find(',');
    Emit(out, line.substr(0, comma), std::strtoll(line.data() + comma + 1, nullptr, 10));
  });
}

void Lines(int, char* text, int size, KeyValue* out, void*) {
  Split(Chunk(text, size), "\n", [out](std::string_view line) {
    out->add(const_cast<char*>(line.data()), static_cast<int>(line.size()), nullptr, 0);
  });
}

int64_t SumOf(const char* values, int count) {
  int64_t sum = 0;
  for (int i = 0; i < count; ++i) {
    int64_t value;
    std::memcpy(&value, values + i * sizeof(value), sizeof(value));
    sum += value;
  }
  return sum;
}

// More values than fit a page come in blocks, and `count` is 0 then.
void Sum(char* key, int key_bytes, char* values, int count, int*, KeyValue* out, void* job) {
  auto* mr = static_cast<MapReduce*>(job);
  int64_t sum = SumOf(values, count);
  if (count == 0) {
    int blocks = 0;
    mr->multivalue_blocks(blocks);
    for (int block = 0; block < blocks; ++block) {
      int* sizes;
      int in_block = mr->multivalue_block(block, &values, &sizes);
      sum += SumOf(values, in_block);
    }
  }
  Emit(out, {key, static_cast<size_t>(key_bytes)}, sum);
}

void WriteSum(char* key, int key_bytes, char* value, int, void* file) {
  std::fprintf(static_cast<FILE*>(file), "%.*s,%lld\n", key_bytes, key,
               static_cast<long long>(SumOf(value, 1)));
}

void WriteLine(char* key, int key_bytes, char*, int, void* file) {
  std::fprintf(static_cast<FILE*>(file), "%.*s\n", key_bytes, key);
}

int Compare(char* a, int a_bytes, char* b, int b_bytes) {
  return std::string_view(a, a_bytes).compare(std::string_view(b, b_bytes));
}

// Where the parts of a sorted result begin: from lines all over the file, the same in every
// process.
std::vector<std::string> splitters;

void ChooseSplitters(const char* path, uint64_t bytes, int parts) {
  constexpr int kSamples = 2000;
  std::ifstream in(path);
  std::vector<std::string> samples(kSamples);
  for (int i = 0; i < kSamples; ++i) {
    in.clear();
    in.seekg(static_cast<std::streamoff>(bytes * i / kSamples));
    std::getline(in, samples[i]);  // the rest of one
    std::getline(in, samples[i]);
  }
  std::sort(samples.begin(), samples.end());
  for (int i = 1; i < parts; ++i) splitters.push_back(samples[kSamples * i / parts]);
}

int PartOf(char* key, int key_bytes) {
  std::string_view line(key, key_bytes);
  return static_cast<int>(std::upper_bound(splitters.begin(), splitters.end(), line) -
                          splitters.begin());
}

}  // namespace

int main(int argc, char** argv) {
  MPI_Init(&argc, &argv);
  if (argc != 5) {
    std::fprintf(stderr, "usage: %s word-count|group-by|sort FILE OUT SCRATCH\n", argv[0]);
    MPI_Abort(MPI_COMM_WORLD, 2);
  }
  int rank, ranks;
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);
  MPI_Comm_size(MPI_COMM_WORLD, &ranks);
  std::string job = argv[1];
  std::ifstream file(argv[2], std::ios::ate);
  auto bytes = static_cast<uint64_t>(file.tellg());
  int chunks = std::max(ranks, static_cast<int>(bytes / kChunkBytes));
  FILE* out = std::fopen((std::string(argv[3]) + "." + std::to_string(rank)).c_str(), "w");
  if (out == nullptr) MPI_Abort(MPI_COMM_WORLD, 1);

  {
    MapReduce mr(MPI_COMM_WORLD);
    mr.set_fpath(argv[4]);
    mr.memsize = 64;
    auto map = job == "word-count" ? Words : job == "group-by" ? Fields : Lines;
    mr.map(chunks, 1, &argv[2], 0, 0, '\n', kLineBytesMax, map, nullptr);
    if (job == "sort") {
      ChooseSplitters(argv[2], bytes, ranks);
      mr.aggregate(PartOf);
      mr.sort_keys(Compare);
      mr.scan(WriteLine, out);
    } else {
      if (job == "word-count") mr.compress(Sum, &mr);
      mr.collate(nullptr);
      mr.reduce(Sum, &mr);
      mr.scan(WriteSum, out);
    }
  }
  bool written = std::fclose(out) == 0;
  MPI_Finalize();
  return written ? 0 : 1;
}
