// Publishes the outputs of jobs in keys, as bulk changes. Lives on the store's loop.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "mapreduce/coordinator/port.h"
#include "proto/types/table_descriptor.h"

namespace kvd::node {

class OutputPublisher {
 public:
  template <class T>
  using Done = jobs::Port::Done<T>;

  struct Output {
    jobs::JobKey job;
    std::string prefix;
    bool replace = false;
    // Other writes to the prefix wait from the opening of the change, so `plan` can check its keys.
    bool exclusive = false;
    bool repeated = false;  // a later run of a continuous job
    std::optional<KeyRange> descriptor_keys;
    std::vector<jobs::Port::Winner> files;
    uint64_t rows = 0;  // of all files
    // Called whenever the change has been opened, while other writes to `descriptor_keys` wait.
    // Yields the new content of these keys, or the reason why the output must not be published.
    std::function<void(Done<DescriptorRows>)> plan;
  };

  virtual ~OutputPublisher() = default;

  // False if the run was submitted before cluster version 15. It may then have staged rows by the
  // protocol of jobs_port_output_before_v15.cc, and must finish with that protocol.
  virtual bool Handles(const jobs::JobKey& job) const = 0;
  // As jobs::Port::Stage. Ends the job's earlier changes.
  virtual void Stage(Output output, Done<jobs::Staged> done) = 0;
  // Returns the command for the controller's log that applies the job's `decision` and commits its
  // change at `at`.
  virtual std::string WithCommit(const jobs::JobKey& job, Timestamp at, std::string decision) = 0;
  // Waits until all groups show a decided output, or have discarded an undecided one.
  virtual void Finish(const jobs::JobKey& job, Done<jobs::Nothing> done) = 0;
  // The length of the undo window of the run's output; 0 if it has none.
  virtual uint64_t UndoSeconds(const jobs::JobKey& job) const = 0;
};

}  // namespace kvd::node
