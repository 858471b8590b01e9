// Changes of a range as they happen: see Client::Watch in client.h.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace kvd {

struct WatchOptions {
  std::string start;  // inclusive; empty: from the first key
  std::string end;    // exclusive; empty: to the last key
  // Changes above this timestamp, of a read or a write; 0: from now on. OUT_OF_RANGE if stores do
  // not keep the history behind it any more (10 minutes, unless they are set otherwise).
  uint64_t after = 0;
  // Changes::resume of an earlier watch of the same range: goes on behind it.
  std::string resume;
  bool previous = false;   // tell what each key was before, too
  bool keys_only = false;  // leave values out
  enum class Only { kEverything, kPuts, kDeletes };
  Only only = Only::kEverything;
  std::string value_matches;  // only puts whose value this RE2 expression finds; empty: all
};

struct Change {
  std::string key;
  bool deleted = false;                 // or its time to live was over
  std::string value;                    // empty if it was deleted
  uint64_t version = 0;                 // timestamp of the change
  uint64_t expires_at = 0;              // timestamp; 0: never
  std::optional<std::string> previous;  // if asked for, and there was a value
};

struct Changes {
  // By timestamp, then by key, each once. What was written at one instant comes together, unless it
  // is more than 4 MiB.
  std::vector<Change> changes;
  uint64_t resolved = 0;  // everything up to this timestamp has been told
  // For WatchOptions, to continue after these changes. Empty only while a watch "from now" has not
  // reached any store.
  std::string resume;
};

// One watch. It goes on at other stores by itself, without a gap and without telling anything
// twice, when stores end, leaders change, or shards move. One thread at a time.
class Watcher {
 public:
  using Seen = std::function<void(absl::StatusOr<Changes>)>;

  // Ends the watch.
  virtual ~Watcher() = default;
  // Waits for changes, at most so long: then there are none in the answer, which tells how far the
  // watch is. There may be none in the first answer either: it says that the watch has begun. After
  // an error there is nothing more. FAILED_PRECONDITION if the watch has a callback.
  virtual absl::StatusOr<Changes> Next(
      std::chrono::milliseconds wait = std::chrono::milliseconds::max()) = 0;
};

}  // namespace kvd
