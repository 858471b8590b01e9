// Built-in functions of jobs, over rows and with parameters that are anything.
#include <algorithm>

#include "proto/foundation/encoding/codec.h"
#include "tests/fuzz/target.h"
#include "tests/mapreduce/function_checks.h"

namespace kvd::mapreduce {
namespace {

// A name that no function has stands for one all the same.
const FunctionInfo& FunctionOf(const std::vector<FunctionInfo>& all, std::string_view name) {
  auto named = std::find_if(all.begin(), all.end(),
                            [name](const FunctionInfo& function) { return name == function.name; });
  if (named != all.end()) return *named;
  return all[name.empty() ? 0 : static_cast<unsigned char>(name[0]) % all.size()];
}

// input = function parameters rows; a parameter is a byte, 0 if it is not given, and its value.
KVD_FUZZ_TARGET(functions) {
  static const auto* all = new std::vector<FunctionInfo>(ListFunctions());
  Reader r(input);
  const FunctionInfo& function = FunctionOf(*all, r.Bytes());
  Parameters parameters;
  for (const ParameterInfo& parameter : function.parameters) {
    if (r.Byte() != 0) parameters[parameter.name] = r.Bytes();
  }
  std::vector<std::pair<std::string, std::string>> records;
  std::vector<std::string> values;
  while (r.ok() && !r.rest().empty()) {
    std::string key(r.Bytes());
    values.emplace_back(r.Bytes());
    records.emplace_back(std::move(key), values.back());
  }
  CheckFunction(function.role, function.name, parameters, records);
  CheckAggregators(values);
}

}  // namespace
}  // namespace kvd::mapreduce
