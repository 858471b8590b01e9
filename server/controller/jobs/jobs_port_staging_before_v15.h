// An output between its first step and the decision. Private to JobsPort.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "server/controller/jobs/jobs_port.h"

namespace kvd::node {

struct JobsPort::Staging {
  jobs::JobKey job;
  jobs::JobSpec spec;
  std::vector<Winner> winners;
  Done<jobs::Staged> done;  // null once it was answered
  Term term;                // of the leader that wants it
  int rounds = 0;
  uint64_t round = 0;  // of the last Open
  StepAnswers targets;
  std::map<StoreId, int> busy;
  std::vector<size_t> waiting;
  size_t left = 0;

  // The descriptors at and below the prefix are a second output, committed at the same timestamp.
  std::optional<KeyRange> descriptor_keys;  // nothing: there is no second output
  StepAnswers descriptor_targets;
  TableCatalog descriptors;
  Timestamp descriptors_prepared;
};

// The owner of a job's descriptors in the groups, which keep one output for each owner.
inline jobs::JobKey DescriptorOwner(const jobs::JobKey& job) { return {job.id, job.submitted + 1}; }

}  // namespace kvd::node
