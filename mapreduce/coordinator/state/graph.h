// An SQL query, and the stages that it is compiled to. Values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proto/types/key_range.h"

namespace kvd::jobs {

struct Query {
  std::string text;                                    // empty: the job is not a query
  std::string time_zone;                               // empty: UTC
  std::vector<std::optional<std::string>> parameters;  // $1, $2, ...; NULL if absent

  explicit operator bool() const { return !text.empty(); }
  bool operator==(const Query&) const = default;
};

// Tasks that run the same code. A stage that scans consists of map tasks, one for each input split.
// Any other stage consists of reduce tasks.
struct Stage {
  std::optional<KeyRange> scan;  // not empty, and within the job's inputs
  uint32_t tasks = 1;
  // Earlier stages whose outputs have one partition for each task of this stage. A stage that scans
  // has none.
  std::vector<uint32_t> inputs;
  // Earlier stages whose outputs have one partition, which every task of this stage reads.
  std::vector<uint32_t> broadcasts;

  bool operator==(const Stage&) const = default;
};

// Each stage is read by a later one, except for the last, whose outputs are the job's. From cluster
// version 22 on, a stage may have several readers, if they need the same number of partitions.
// The map tasks of a job are numbered in the order of their stages, as are its reduce tasks.
struct Graph {
  std::vector<Stage> stages;
  std::string program;  // the code of the stages, opaque to the coordinator
  // The names and the SQL types of the result's columns.
  std::vector<std::string> columns;
  std::vector<std::string> types;

  bool operator==(const Graph&) const = default;
};

inline constexpr size_t kQueryBytesMax = 64 << 10;  // of the text; separately, of all parameters
inline constexpr size_t kStagesMax = 100;
inline constexpr size_t kProgramBytesMax = 1 << 20;

}  // namespace kvd::jobs
