// Finds the restorable times of a target, one chain in each step. Reads no rows: it decrypts the
// first and the last manifest of each chain, and looks for their objects in a listing.
#pragma once

#include <optional>
#include <vector>

#include "proto/archive/catalog.h"
#include "server/backup/agent/task.h"

namespace kvd::backup {

class SurveyTask : public Task {
 public:
  SurveyTask(TaskRequest::Survey request, Archive archive)
      : request_(std::move(request)), archive_(std::move(archive)) {}

  absl::StatusOr<uint64_t> Step() override;

 private:
  absl::Status ListChains();
  absl::Status SurveyChain(uint64_t chain);
  // Sets the link's `damage` if it has a defect. `objects` is the listing of the chain's data.
  absl::Status CheckLink(const std::vector<std::string>& objects, Link* link) const;
  void AddInterval(uint64_t first, uint64_t last);
  void AddDefect(const v1::ChainDefect& defect);

  const TaskRequest::Survey request_;
  const Archive archive_;
  std::optional<std::vector<uint64_t>> chains_;
};

}  // namespace kvd::backup
