// Runs a built-in map function over an input with several tables.
#pragma once

#include <memory>

#include "absl/status/statusor.h"
#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/interface/function.h"

namespace kvd::jobs {

// The job's built-in map function, which reads each row by the descriptor of its table.
// INVALID_ARGUMENT names the table that lacks a column.
absl::StatusOr<std::unique_ptr<mapreduce::MapFunction>> MakeTableMap(const JobSpec& spec);

// Checks the functions of one job with the parameters that its tables supply.
class TableFunctionCatalog final : public FunctionCatalog {
 public:
  // Both outlive it.
  TableFunctionCatalog(const JobSpec* spec, const FunctionCatalog* functions)
      : spec_(spec), functions_(functions) {}

  absl::Status Check(Role role, const Code& code) const override;

 private:
  const JobSpec* const spec_;
  const FunctionCatalog* const functions_;
};

}  // namespace kvd::jobs
