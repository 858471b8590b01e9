// The existing keys that a job's output is going to replace.
#pragma once

#include <optional>

#include "client/kvctl/common/context.h"
#include "kvd/v1/jobs.pb.h"
#include "proto/types/key_range.h"

namespace kvd::kvctl {

inline constexpr char kOutputDryRunHelp[] =
    "Count the keys under the output's prefix, and name their tables; submit nothing";

// Prints the command that reverts the output of a job that has published one in keys.
void PrintOutputUndo(const Context& context, const v1::JobStatus& job);

class OutputEffects {
 public:
  // Construct it before the job is submitted; `spec` outlives it. Names the other tables that the
  // output replaces.
  OutputEffects(Context& context, const v1::JobSpec& spec);

  // Throws a Failure if the job would certainly be refused.
  void ShowDryRunResult() const;
  // Prints the command that reverts the job's output, if that has replaced any keys. Warns if the
  // output has left a collection marked.
  void PrintUndo(const v1::JobStatus& job) const;

 private:
  Context& context_;
  const v1::JobSpec& spec_;
  std::optional<KeyRange> range_;  // empty: the output is not in keys
  bool replaces_ = false;
  bool had_keys_ = false;
};

}  // namespace kvd::kvctl
