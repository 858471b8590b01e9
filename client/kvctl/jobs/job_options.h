// A job's spec on the command line.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/kvctl/common/context.h"
#include "kvd/v1/jobs.pb.h"

namespace kvd::kvctl {

// A spec or a script; -: standard input.
absl::StatusOr<std::string> ReadWhole(const std::string& path);

// Adds --memory-mb and the other limits of a job. `limits` outlives the command.
void AddLimitOptions(CLI::App* command, v1::JobLimits* limits);

class JobOptions {
 public:
  // Adds the options to a command; they live as long as it.
  static std::shared_ptr<JobOptions> AddTo(CLI::App* command);

  // What the file says, if there is one, with what stands on the command line in its place.
  // In the file, lines of --- part the jobs of a chain: then --input is for the first job, --output
  // for the last one.
  std::vector<v1::JobSpec> Chain(const Context& context) const;
  // The same if there is one job, with the layouts of its inputs.
  v1::JobSpec Spec(Context& context) const;

 private:
  v1::JobSpec WithOptions(const Context& context, v1::JobSpec spec) const;
  void AddCode(CLI::App* command);
  void AddLimits(CLI::App* command);
  void SetCode(v1::JobSpec* spec) const;
  void SetRecipe(v1::JobSpec* spec) const;
  // What goes into messages as text must be that.
  void CheckTexts() const;

  std::string recipe_, file_, name_, output_, aggregator_, order_;
  std::vector<std::string> inputs_, parameters_;
  std::optional<std::string> select_, where_;
  std::string python_, map_, combine_, reduce_, partition_;
  bool merge_ = false;
  bool replace_ = false;
  bool allow_empty_ = false;
  bool standing_ = false;
  std::optional<uint32_t> top_, reducers_, priority_;
  std::optional<uint64_t> timestamp_, slice_mb_;
  v1::JobLimits limits_;
};

}  // namespace kvd::kvctl
