// Builds and drops the indexes of one collection, in the background. Each step is a transaction
// that validates the definition, so other stores and released clients may take steps too. Lives on
// the runner's loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proto/collection/definition.h"
#include "server/recipes/base/runner.h"

namespace kvd::served {

// Writes the definition with this state of the index. Each state begins without a cursor.
void SetIndexState(Transaction& t, const collections::Keys& keys, collections::Indexes indexes,
                   const std::string& name, collections::IndexState state);

class IndexBuilder {
 public:
  // Receives the error with which the builder has stopped, or else OK.
  using Observer = std::function<void(const absl::Status&)>;

  IndexBuilder(Runner* runner, const collections::Keys* keys) : runner_(*runner), keys_(*keys) {}

  // Takes steps, from a later turn on, until all indexes are ready. They count against the owner.
  void Start(uint64_t owner);
  // The same, but only once a build has stopped advancing. Its creator may be taking the steps, and
  // learns the reason of a failure only from its own step.
  void Resume();
  // Calls back once, after the next step. Requires: Start was called in this turn.
  void Observe(Observer observer) { observers_.push_back(std::move(observer)); }

  // The error of the record for which this builder has abandoned its last build of the index.
  absl::Status RejectionOf(const std::string& index) const;
  // False while it runs, and while a caller may still ask for a rejection.
  bool idle() const;

 private:
  // The part of the work on one index that is kept only in memory.
  struct Progress {
    uint64_t definition_version = 0;
    std::string cursor;     // of a build: the highest one that was read or written
    uint64_t snapshot = 0;  // of a build: it indexes the records that existed at this timestamp
    std::string next;       // of a drop: the key at which it continues
  };

  void Schedule(Duration delay);
  void OnStepped(const absl::Status& status);
  absl::Status Step(Transaction& t);
  absl::Status BuildStep(Transaction& t, const collections::Indexes& indexes,
                         const collections::NamedIndex& index);
  // Returns the number of leading keys that it has indexed, or sets `rejection`.
  absl::StatusOr<size_t> IndexRecords(Transaction& t, const collections::NamedIndex& index,
                                      const std::vector<std::string>& record_keys,
                                      absl::Status* rejection) const;
  absl::Status DropStep(Transaction& t, collections::Indexes indexes, const std::string& name);

  Runner& runner_;
  const collections::Keys& keys_;
  uint64_t owner_ = 0;
  bool running_ = false;
  bool started_again_ = false;  // during the present step
  bool stepping_ = false;
  bool defers_ = false;                     // see Resume
  std::optional<uint64_t> watched_cursor_;  // its version, while the builder defers
  std::optional<Duration> next_step_;       // the pause after the present step; nothing: stop
  Progress progress_;
  std::map<std::string, absl::Status> rejections_;
  MonotonicTime kept_until_{};
  std::vector<Observer> observers_;
  std::unique_ptr<Timer> timer_;
  Lifetime lifetime_;
};

}  // namespace kvd::served
