// Applies storage quotas to the commands that a leader is about to propose, and tracks the staged
// rows of bulk changes for that purpose. Pure.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "server/group/state/command.h"
#include "server/group/usage/usage_map.h"

namespace kvd::shard {

class QuotaGuard {
 public:
  // `map` outlives it.
  explicit QuotaGuard(UsageMap* map) : map_(*map) {}

  // OK, Busy, or the refusal in the form of the command's API. Deletes are always admitted.
  absl::Status Check(const Command& command) const {
    return map_.empty() ? absl::OkStatus() : CheckCommand(command);
  }

  // These follow the applied steps of bulk changes.
  void NoteStaged(Timestamp token, const CheckedBlock& block);
  void NotePublished(const OutputRecord& record);
  void Forget(Timestamp token) { staged_.erase(token); }
  void Clear() { staged_.clear(); }

 private:
  struct Staged {
    uint64_t rows = 0;
    // Keys and values, by the prefix of a quota. Only blocks that lie within the prefix count.
    std::map<std::string, uint64_t> bytes;
    // The size of the rows at about each key.
    std::vector<std::pair<std::string, uint64_t>> runs;
  };

  absl::Status CheckCommand(const Command& command) const;
  // `drained`: see MayExceedQuota.
  absl::Status CheckOperations(const std::vector<Operation>& operations,
                               const std::vector<std::string>& drained) const;
  // `may_exceed` receives the prefix of a quota that is full.
  absl::Status CheckPut(std::string_view key,
                        absl::FunctionRef<bool(std::string_view)> may_exceed) const;
  absl::Status CheckBlock(const CheckedBlock& block) const;

  UsageMap& map_;
  std::map<Timestamp, Staged> staged_;  // by token
};

}  // namespace kvd::shard
