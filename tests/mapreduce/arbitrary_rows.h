// Rows that no program should have written, but some do: nearly JSON, nearly CSV, and plain bytes;
// and parameters for built-in functions, right and wrong. From a seed: the same on every run.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "mapreduce/functions/parsing/parameters.h"
#include "proto/foundation/runtime/random.h"

namespace kvd::mapreduce {

class ArbitraryRows {
 public:
  explicit ArbitraryRows(uint64_t seed) : random_(seed) {}

  std::string Json(int depth = 4);
  std::string Delimited(char delimiter);
  std::string Text();
  std::string Bytes();
  // One of the above, sometimes cut off or with a byte changed.
  std::string Value();
  // Keys repeat now and then.
  std::vector<std::pair<std::string, std::string>> Records(size_t count);
  // Values for some of the parameters, those that must be given included.
  Parameters ParametersOf(const std::vector<ParameterInfo>& known);

 private:
  std::string JsonString();
  std::string Space();
  std::string Pick(std::initializer_list<const char*> from);

  Random random_;
};

}  // namespace kvd::mapreduce
