// Data and functions of simulated jobs, and a whole job in one call, whose result is the reference
// for simulated runs. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "mapreduce/coordinator/protocol.h"

namespace kvd::jobs {

using Pairs = std::vector<std::pair<std::string, std::string>>;

// Rows with their history since the safe point.
class ModelData {
 public:
  void Write(const std::string& key, const std::string& value, Timestamp at) {
    rows_[key][at] = value;
  }
  void Erase(const std::string& key, Timestamp at) { rows_[key][at] = std::nullopt; }
  Pairs Read(const KeyRange& range, Timestamp at) const;
  // Drops versions that are not visible at `safe_point` or later.
  void Forget(Timestamp safe_point);
  Timestamp safe_point() const { return safe_point_; }

 private:
  std::map<std::string, std::map<Timestamp, std::optional<std::string>>> rows_;
  Timestamp safe_point_;
};

uint64_t Fnv(std::string_view bytes, uint64_t seed);

inline bool IsBad(const std::string& value) { return value.find("BAD") != value.npos; }
// Whether the row ends the process of a store that maps it.
inline bool IsCrashing(const std::string& value) { return value.find("CRASH") != value.npos; }

// The output file of a map or reduce attempt.
struct ModelFile {
  std::vector<Pairs> partitions;
  uint64_t bytes = 0;
  uint64_t records = 0;
  Counters counters;
  Hash hash;
  bool damaged = false;
};

// Sets the file's size and hash from its partitions.
void Measure(ModelFile* file);

// Nothing if a record is bad; `bad` names it.
std::optional<ModelFile> RunMap(const JobSpec& spec, const Pairs& records, uint32_t partitions,
                                const std::vector<std::string>& splitters,
                                const std::vector<std::string>& skip, BadRecord* bad);
// `sources`: one partition of each map's output.
ModelFile RunReduce(const JobSpec& spec, const std::vector<const Pairs*>& sources);

std::optional<std::vector<SampledKey>> RunSample(const JobSpec& spec, const Pairs& records,
                                                 const std::vector<std::string>& skip,
                                                 BadRecord* bad);
std::vector<std::string> ModelSplitters(const std::vector<std::string>& keys, uint32_t partitions);

// The result of the whole job, without bad records.
struct Reference {
  Pairs rows;
  Counters counters;
  uint64_t bad = 0;
};
Reference RunAtOnce(const JobSpec& spec, const Pairs& records);

}  // namespace kvd::jobs
