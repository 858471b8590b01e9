// A simulated client that reverts a range as `kvctl undo` does: in an exclusive bulk change, which
// skips the keys with leases and lowers no counter.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "tests/sim/recipes/recipe_client.h"
#include "tests/sim/world/bulk_calls.h"

namespace kvd::sim {

class UndoClient : public RecipeClient {
 public:
  using RecipeClient::RecipeClient;

 protected:
  struct Undone {
    Snapshot earlier;        // the state that the undo restores
    Snapshot present;        // the state that it replaces
    MonotonicTime began;     // when it requested the commit
    uint64_t committed = 0;  // 0: it was cancelled
  };

  // Reads the range, and reverts it some time later. Ends the job after calling `done`, which is
  // omitted if the change does not begin.
  void Undo(const KeyRange& range, std::function<void(const Undone&)> done);

 private:
  using BulkResponse = absl::StatusOr<internal::v1::BulkResponse>;
  enum class Step { kBegin, kRead, kStage, kCommit, kCancel };

  // Takes the current step at any store, and repeats it until it has a response.
  void Advance();
  void ReadPresent();
  // By key; null for a deletion.
  std::map<std::string, const v1::Version*> Difference() const;
  internal::v1::BulkRequest RequestOfStep() const;
  void OnResponse(const BulkResponse& response);

  KeyRange range_;
  std::function<void(const Undone&)> done_;
  Undone undone_;
  Step step_ = Step::kBegin;
  uint64_t request_id_ = 0;
  uint64_t calls_ = 0;  // only the latest call's response counts
  v1::ChangeResponse change_;
  v1::StageBlocksRequest staged_;
  uint64_t rows_ = 0;
};

}  // namespace kvd::sim
