// A call of a session's that is under way. Private to the session.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>

#include "client/lib/session/session.h"

namespace kvd::client {

struct Session::Call {
  RequestItem item;
  size_t bytes = 0;   // of the item
  bool read = false;  // it has no writer, and is simply repeated
  bool recipe = false;
  std::optional<MonotonicTime> wait_until;  // set if the request waits at the store
  std::set<std::string> too_old;            // stores that do not know the request
  MonotonicTime deadline;
  Callback callback;
  uint32_t attempt = 0;
  std::string address;  // of the attempt under way, or that waits for the address' window
  GroupId group;        // that it was meant for; 0: whichever has the key
  std::string hint;     // where the next attempt should go
  bool waiting_answer = false;
  bool in_window = false;  // counts in the address' window
  // Since when it waits for room there without ever having been sent: that time is not its own.
  std::optional<MonotonicTime> queued_since;
  MonotonicTime sent_at;  // the attempt under way
  // An attempt was sent whose fate is not known: it may be, or still become, applied.
  bool maybe_applied = false;
  bool followed_hint = false;
  absl::Status last_error;
  absl::Status refusal;  // its result, unless the next survey finds a fail-over
  std::unique_ptr<Timer> deadline_timer;
  std::unique_ptr<Timer> retry_timer;
};

inline constexpr char kNeedsUpgradedStore[] =
    "locks, queues and collections need at least one store of release 0.5.0";

// Whether a repetition of the request could change something a second time.
bool NeedsWriter(const RequestItem& item);
// Whether the answer's token is as new as the call.
bool IsLinearizable(const RequestItem& item);

}  // namespace kvd::client
