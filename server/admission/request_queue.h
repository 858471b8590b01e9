// Admits the client requests of one loop, on all ports. Owners share the loop's time, the requests
// in flight and the memory equally, and an owner's connections take turns. Calls normally use it
// through a Ticket. Lives on its loop, in a shared_ptr; no I/O.
// See docs/internals/resources/admission.md.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <queue>
#include <string>
#include <tuple>
#include <vector>

#include "proto/foundation/runtime/loop.h"
#include "server/admission/owner_table.h"
#include "server/admission/refusal_pacer.h"
#include "server/admission/slow_log.h"
#include "server/admission/spare_nodes.h"
#include "server/admission/stream_memory.h"

namespace kvd::admission {

struct QueueOptions {
  // In flight, divided among the active owners.
  size_t requests = 1024;
  // For each of these requests. One request of any size is always admitted.
  size_t bytes_each = 16 << 10;
  // The smallest share of an owner.
  size_t requests_min = 4;
  size_t working_bytes = 512 << 20;
  // For waiting requests and unsent messages, which are in memory before they can be admitted.
  size_t buffer_bytes = 1 << 30;
  // Shared by the store's loops.
  std::shared_ptr<Holdings> holdings = std::make_shared<Holdings>(Holdings::Capacities());
  // Charges a network connection to the holder of its first call, or to nobody if `holder` is
  // empty. Returns the refusal if that holder has too many.
  std::function<absl::Status(const std::string& address, const std::string& holder)> claim;
  Duration slow_after{0};  // zero: slow requests are not logged
  // Closes the connection of a client whose unread response blocks other requests.
  std::function<void(const std::string& address)> disconnect;
};

class RequestQueue : public std::enable_shared_from_this<RequestQueue> {
 public:
  // The time after which a task should queue the rest of its work.
  static constexpr Duration kTurn = std::chrono::microseconds(500);

  // A request in flight.
  struct Slot {
    WorkClass work = WorkClass::kContinuation;
    uint32_t requests = 0;
    uint32_t bytes = 0;
    uint32_t epoch = 0;
    MonotonicTime began;
  };

  // `loop` lives until Clear.
  RequestQueue(Loop* loop, const QueueOptions& options);

  // A longer round trip between stores needs more requests in flight.
  void set_requests_max(size_t requests) { options_.requests = requests; }
  // For a loop that does not poll ready(): called when it may have become true.
  void set_on_ready(std::function<void()> on_ready) { on_ready_ = std::move(on_ready); }

  ConnectionPtr Connect(OwnerKind kind, std::string_view name, std::string_view address);
  // For the requests that the store at `address` forwards for the owner with this ID.
  ConnectionPtr ConnectForwarded(uint64_t owner, std::string_view address);

  // Runs `task` in a turn of the connection in which HasCapacity holds. Keeps the order in a class.
  void Add(Connection* connection, WorkClass work, Task task);
  // Runs further work of a request in a turn of the owner with this ID, or now if it is unknown.
  void Resume(uint64_t owner, Task task);
  // Whether recent reads of the owner with this ID had large responses.
  bool HasLargeReads(uint64_t owner) const;
  bool HasCapacity(const Owner& owner, WorkClass work) const;
  // Within a task. Each slot must be passed to End once.
  Slot Begin(Owner* owner, const Cost& cost);
  void End(Owner* owner, const Slot& slot, bool succeeded);
  // Both within a task.
  MonotonicTime turn_began() const { return turn_.began; }
  bool TurnIsOver() const { return loop_->Now() - turn_.began >= turn_length_; }

  // As in RequestSource. Clear must be called before the loop is destroyed.
  bool ready() const { return !ready_.empty(); }
  void RunOne();
  void RunAll();
  void Clear();

  const OwnerTable& table() const { return table_; }
  Holdings& holdings() const { return *options_.holdings; }
  RefusalPacer& refusals() { return refusals_; }
  SlowLog& slow_log() { return slow_log_; }
  // Buffers and working memory.
  size_t memory_bytes() const { return buffered_ + memory_.bytes() + forwarded_memory_.bytes(); }
  size_t MemoryOf(const Owner& owner) {
    return owner.buffered_bytes + PoolOf(owner).BytesOf(owner.memory);
  }
  // Whether no request waits or holds any resource.
  bool idle() const { return active_ == 0 && renewals_ == 0 && memory_bytes() == 0; }
  // Compares all counters with the owners. For tests and the simulator, between tasks.
  void CheckState() const;

 private:
  friend class Ticket;
  using ReadyOwner = std::tuple<Duration, uint64_t, Owner*>;  // loop time, order of arrival

  MonotonicTime Now() const { return loop_ != nullptr ? loop_->Now() : turn_.began; }
  WorkingMemory& PoolOf(const Owner& owner) {
    return owner.kind == OwnerKind::kForwarded ? forwarded_memory_ : memory_;
  }
  // The owner's next class with a task that may run; kWorkClasses if there is none.
  size_t NextClass(const Owner& owner) const;
  Task TakeTask(Owner* owner, size_t work);
  void Schedule(Owner* owner);
  void MakeReady(Owner* owner);
  void RunTurn(Owner* owner, size_t work);
  void PaceLargeWrite(Owner* owner, const Slot& slot) const;
  void PaceLargeResponse(Owner* owner, size_t bytes, bool has_backlog) const;
  bool IsPaused(Owner* owner) const;
  void EndPauses();
  void NoteActivity(const Owner& owner, bool was_active);
  void AdjustWindow();
  void Sweep();
  void StopLimiting();

  Loop* loop_;  // null after Clear
  QueueOptions options_;
  std::function<void()> on_ready_;
  OwnerTable table_;
  SlowLog slow_log_;
  RefusalPacer refusals_;
  std::unique_ptr<Timer> sweep_timer_;
  bool draining_ = false;

  size_t active_ = 0;  // owners
  size_t renewals_ = 0;
  std::priority_queue<ReadyOwner, std::vector<ReadyOwner>, std::greater<>> ready_;
  SpareNodes<Task> spare_tasks_;
  SpareNodes<Connection*> spare_turns_;
  uint64_t arrivals_ = 0;
  Duration virtual_time_{};  // the loop time of the owner that had the last turn
  Duration turn_length_ = kTurn;
  Pauses::Turn turn_;
  Pauses pauses_;
  std::multimap<MonotonicTime, Owner*> paused_;  // by the end of the pause
  std::unique_ptr<Timer> pause_timer_;

  WriteWindow window_;
  std::vector<Owner*> writers_;
  std::unique_ptr<Timer> window_timer_;
  uint64_t periods_ = 0;
  // Only the writes of this epoch and the previous one count against the window. Older ones wait
  // for a lock or a leader, and must not block their owner's other writes.
  uint32_t epoch_ = 0;

  size_t buffered_ = 0;
  WorkingMemory memory_;
  WorkingMemory forwarded_memory_;
  StreamMemory stream_memory_{options_.buffer_bytes / 4};  // a part of the buffers
};

}  // namespace kvd::admission
