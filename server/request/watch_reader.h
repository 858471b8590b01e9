// A watch over as many groups as its range has: messages of changes in one order, by timestamp and
// key. Lives on the loop of the store that a client has asked.
//
// Each group is asked for its own changes (change_polls.h), and says which parts of the range it
// serves. What all groups have told of is passed on; where one has a change, the others are asked
// to be as far. If a group's shards change, or one does not answer, what was not passed on is
// dropped, and all are asked anew from there: so a shard that moves leaves no gap and nothing comes
// twice.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "server/request/dispatcher.h"
#include "server/request/protocol/change_page.h"

namespace kvd::watch {

class WatchReader : public std::enable_shared_from_this<WatchReader> {
 public:
  using Page = std::function<void(absl::StatusOr<v1::WatchResponse>)>;

  // All given outlive it. Requires: CheckWatch accepts the request.
  WatchReader(Loop* loop, service::Dispatcher* dispatcher, v1::WatchRequest request);

  // Calls back once: with changes, or without any when it is time to tell how far the watch is, and
  // once it has begun. One at a time, and none after an error.
  void Next(Page page);
  // Ends the watch without calling back. It does not use the dispatcher again.
  void Stop();

 private:
  // What one group has of the range.
  struct Part {
    std::string key;
    std::vector<KeyRange> served;
    uint64_t shards = 0;
    ChangePoint upto;
    std::deque<v1::WatchEvent> events;  // below `upto`, not passed on
    size_t bytes = 0;                   // of `events`
    uint64_t asked = 0;                 // number of the request that is under way; 0: none
    Timestamp reach;                    // of that request
  };

  void GoOn();
  // The first key of the range that no part has; nothing if they have all of it. Their ranges may
  // overlap, if some have moved meanwhile: then `*overlap` is set.
  std::optional<std::string> FirstGap(bool* overlap) const;
  // Asks whichever group has the key what it serves.
  void Discover(const std::string& key);
  void OnDiscovered(GroupId asked, const std::string& key, const service::ResponseItem& answer);
  // Starts a watch "from now" at the highest clock of its groups, and raises the other clocks to
  // it.
  void StartNow();
  void OnClockRaised(GroupId group, const service::ResponseItem& answer);
  // Requests more changes from the groups that the next message may depend on.
  void AskGroups();
  void Ask(GroupId group, Part* part, Timestamp reach);
  void OnAnswer(GroupId group, uint64_t number, service::ResponseItem answer);
  v1::ChangesRequest RequestFor(const std::string& key) const;
  ChangePoint ToldByAll() const;
  // ToldByAll(), or the start of its timestamp if that one is incomplete and may fit in a message.
  ChangePoint Deliverable() const;
  // Passes on what comes before `upto`, as much as a message takes.
  void Tell(const ChangePoint& upto);
  // Moves changes of the timestamp to the message, by key, those before `upto`. If it is full then:
  // where it ends.
  std::optional<ChangePoint> TakeTimestamp(Timestamp at, const ChangePoint& upto, size_t bytes_max,
                                           Events* page);
  void Finish(absl::StatusOr<v1::WatchResponse> page);
  void FinishReplaced();
  // Begins anew from where the client is, unless it has not got on for long. `group` is the one
  // that has failed, or zero.
  void StartOver(GroupId group, const absl::Status& why);
  // Waits for a turn to retry (watch_retries.h), at most until the watch would give up.
  void AwaitTurn(GroupId group);
  void Retry();
  // The group for which this watch had a turn no longer holds it up.
  void PassTurn();

  Loop* const loop_;
  service::Dispatcher* const dispatcher_;
  const v1::WatchRequest request_;
  const WatchBudgets budgets_;
  const KeyRange range_;
  const uint64_t watch_;
  const Duration progress_;
  ChangePoint told_;        // the client has everything before
  bool begun_ = false;      // and the client was told
  bool searching_ = false;  // see WatchResponse.searching
  // The groups that have responded without StandbyState::FollowsWithoutDiscard.
  std::set<GroupId> before_following_;
  Page page_;
  MonotonicTime asked_at_ = kLongAgo;           // when the client was ready for the next message
  std::optional<MonotonicTime> failing_since_;  // the first error since the last response
  std::map<GroupId, Part> parts_;
  uint64_t round_ = 0;        // of discovery
  bool covered_ = false;      // the parts have all of the range
  size_t clocks_behind_ = 0;  // groups whose clocks StartNow is raising
  uint64_t next_number_ = 1;
  std::unique_ptr<Timer> again_;
  std::shared_ptr<void> awaited_turn_;
  std::optional<GroupId> turn_;  // the group whose queue gave this attempt its turn
};

}  // namespace kvd::watch
