// Assigns the ready items of one queue to the calls of Take, in their order of arrival. A watch
// reports the items of all writers. Lives on the runner's loop, in a shared_ptr.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "server/recipes/queue/claim.h"
#include "server/recipes/queue/item_operations.h"
#include "server/recipes/queue/ready_items.h"

namespace kvd::served {

class Consumers : public std::enable_shared_from_this<Consumers> {
 public:
  Consumers(Runner* runner, ItemOperations* operations, const std::string& name)
      : runner_(*runner), operations_(*operations), queue_(operations->WriterOf(name)) {}

  void Take(const CallPtr& call);
  bool idle() const { return waiters_.empty(); }

 private:
  // The Unix time in microseconds of the caller's first call, and a number for ties.
  using Turn = std::pair<uint64_t, uint64_t>;
  struct Waiter {
    Turn turn;
    CallPtr call;
    bool alone = false;  // a claim of several items was refused
  };

  void Wait(Waiter waiter);
  void OnEndOfWait(Turn turn);
  Waiter Remove(Turn turn);
  // Responds without items.
  void Conclude(const Waiter& waiter, const absl::Status& status);
  void Fail(const absl::Status& error);

  // Starts all work that the waiters need. Every event ends with it.
  void Advance();
  void Step();
  static size_t WantedBy(const Waiter& waiter);
  void ClaimFor(Waiter waiter);
  void OnClaimed(Waiter waiter, const std::shared_ptr<Claim>& claim, const Outcome& outcome);
  void RetryAbandoned(const Waiter& waiter, const std::shared_ptr<Claim>& claim);
  // Returns the callback of `count` moves. After the last one, `done` gets their first error.
  OutcomeCallback AfterMoves(size_t count, std::function<void(const absl::Status&)> done);
  void PromoteDue();
  // Reads the keys of the items from this number on.
  void Refill(uint64_t first);
  void OnWatch(const absl::StatusOr<v1::WatchResponse>& response);

  Runner& runner_;
  ItemOperations& operations_;
  const std::shared_ptr<QueueWriter> queue_;
  std::map<Turn, Waiter> waiters_;
  std::set<Turn> counting_;  // the waiters that move delayed items
  uint64_t last_ticket_ = 0;
  uint64_t arrivals_ = 0;
  // The waiters whose time is over, each with the first pass that began after that. They fail only
  // if such a pass over the whole queue has found no item for them.
  std::map<Turn, uint64_t> expired_;
  uint64_t passes_ = 0;  // that have begun

  std::shared_ptr<void> watch_;
  bool watching_ = false;   // the watch has begun
  bool restarted_ = false;  // no pass has begun since then
  ReadyItems ready_;
  uint64_t next_due_ = ReadyItems::kAll;  // no delayed item has a lower number
  std::unique_ptr<Timer> due_timer_;
  uint64_t timer_due_ = 0;

  bool advancing_ = false;
  bool again_ = false;
  bool refilling_ = false;
  bool reads_end_ = false;  // the next step scans for items behind the known ones
  bool promoting_ = false;
  bool moved_ = false;  // an item has moved since the last pass began
  int retrying_ = 0;    // waiters that move abandoned items
  int claiming_ = 0;
};

}  // namespace kvd::served
