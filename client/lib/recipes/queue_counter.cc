#include "client/lib/recipes/queue_counter.h"

#include <chrono>
#include <optional>

#include "proto/types/history_error.h"

namespace kvd::recipes {

uint64_t WallMicros() {
  return static_cast<uint64_t>(std::chrono::system_clock::now().time_since_epoch() /
                               std::chrono::microseconds(1));
}

absl::StatusOr<uint64_t> InitialCount(Client* client, const std::string& counter) {
  // Each refusal names the beginning of the history, which may advance before the next attempt.
  for (uint64_t since = 1;;) {
    auto test =
        client->Batch({}, {.conditions = {Condition::Unchanged(counter, counter + '\0', since)}});
    if (test.ok() && test->conditions_held) return 0;
    // A cluster below version 4 has neither the condition nor an undo.
    if (absl::IsUnimplemented(test.status()) || absl::IsFailedPrecondition(test.status()) ||
        absl::IsInvalidArgument(test.status()))
      return 0;
    if (!test.ok() && !absl::IsOutOfRange(test.status())) return test.status();
    absl::Status read =
        client->Get(counter, {.consistency = Consistency::kSnapshot, .timestamp = since}).status();
    if (read.ok()) return WallMicros();
    if (!absl::IsOutOfRange(read)) return read;
    std::optional<Timestamp> oldest = OldestRetained(read);
    if (!oldest || oldest->value() <= since) return WallMicros();
    since = oldest->value();
  }
}

absl::StatusOr<int64_t> IncrementCounter(Client* client, const std::string& counter, int64_t step) {
  for (;;) {
    auto counted = client->Increment(counter, step, {.conditions = {Condition::Present(counter)}});
    if (!counted.ok()) return counted.status();
    if (counted->applied) return counted->counter;
    auto initial = InitialCount(client, counter);
    if (!initial.ok()) return initial.status();
    auto created = client->Put(counter, std::to_string(*initial),
                               {.conditions = {Condition::Absent(counter)}});
    if (!created.ok()) return created.status();
  }
}

}  // namespace kvd::recipes
