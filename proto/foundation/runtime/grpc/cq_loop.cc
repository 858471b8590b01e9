#include "proto/foundation/runtime/grpc/cq_loop.h"

#include <sched.h>
#include <time.h>

#include <algorithm>
#include <chrono>

#include "proto/foundation/base/check.h"
#include "proto/foundation/runtime/random_id.h"
#include "proto/foundation/runtime/running_loop.h"

namespace kvd {
namespace {

gpr_timespec FromNow(Duration d) {
  // gRPC rounds deadlines up to milliseconds: "now" could mean a millisecond of waiting.
  if (d <= Duration::zero()) return gpr_inf_past(GPR_CLOCK_MONOTONIC);
  return gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC), gpr_time_from_nanos(d.count(), GPR_TIMESPAN));
}

// How many network events are taken, and for how long, before timers and posted work get their
// turn: large messages take milliseconds each, and heartbeats leave by a timer.
constexpr int kEventsPerTurn = 256;
constexpr Duration kEventsFor = milliseconds(5);
// gRPC looks at one connection a call, and may find no event there: while requests wait, so many
// such connections are passed over in a turn, so that another store's messages are found soon.
constexpr int kLooksWhenBusy = 8;

// How long posted tasks and clients' requests run in a turn.
constexpr Duration kPostedFor = milliseconds(1);
constexpr Duration kRequestsFor = milliseconds(1);

// How long a loop looks for what is expected before it sleeps: a round with syncs of good disks.
constexpr Duration kLookFor = std::chrono::microseconds(500);
// A shorter wait for an event does not show that the thread has time to spare.
constexpr Duration kSleepMin = std::chrono::microseconds(30);

}  // namespace

class CqLoop::CqTimer : public Timer {
 public:
  CqTimer(CqLoop* loop, MonotonicTime when, uint64_t id, Task task)
      : loop_(loop), when_(when), id_(id), task_(std::move(task)) {
    loop_->timers_.insert({{when_, id_}, this});
  }
  ~CqTimer() override {
    KVD_CHECK_LOOP(loop_);
    loop_->timers_.erase({when_, id_});
  }

  Task TakeTask() { return std::move(task_); }

 private:
  CqLoop* const loop_;
  const MonotonicTime when_;
  const uint64_t id_;
  Task task_;
};

thread_local CqLoop* CqLoop::current_ = nullptr;
thread_local CqLoop* CqLoop::thread_owner_ = nullptr;

CqLoop::CqLoop(std::unique_ptr<grpc::CompletionQueue> queue)
    : queue_(std::move(queue)), random_(RandomId()) {}

CqLoop::~CqLoop() = default;

MonotonicTime CqLoop::Now() const {
  timespec t;
  KVD_CHECK(clock_gettime(CLOCK_BOOTTIME, &t) == 0);
  return MonotonicTime(std::chrono::seconds(t.tv_sec) + std::chrono::nanoseconds(t.tv_nsec));
}

uint64_t CqLoop::WallMillis() const {
  return static_cast<uint64_t>(
      std::chrono::duration_cast<milliseconds>(std::chrono::system_clock::now().time_since_epoch())
          .count());
}

std::unique_ptr<Timer> CqLoop::After(Duration delay, Task task) {
  KVD_CHECK_LOOP(this);
  auto timer = std::make_unique<CqTimer>(this, Now() + delay, next_timer_++, std::move(task));
  // Another loop's turn (loop_gate.h): this one may sleep for longer.
  if (gate_ != nullptr && !OnLoop()) Post([] {});
  return timer;
}

void CqLoop::Post(Task task) {
  if (OnLoop()) {
    local_.push_back(std::move(task));
    return;
  }
  bool helped = thread_owner_ != nullptr && thread_owner_->OffersHelp(this);
  bool must_wake;
  {
    MutexLock lock(&mutex_);
    if (stopped_) return;
    posted_.push_back(std::move(task));
    must_wake = !helped && MustWake();
  }
  if (must_wake) Wake();
}

bool CqLoop::MustWake() {
  if (waking_) return false;
  waking_ = true;
  ++setting_;
  return true;
}

// Not under the mutex: the loop would wake only to wait for it.
void CqLoop::Wake() {
  alarm_.Set(queue_.get(), gpr_time_0(GPR_CLOCK_MONOTONIC), static_cast<CqTag*>(&wakeup_));
  --setting_;
}

void CqLoop::Stop() {
  bool must_wake;
  {
    MutexLock lock(&mutex_);
    stopped_ = true;
    must_wake = MustWake();
  }
  if (must_wake) Wake();
}

void CqLoop::CheckIn(MonotonicTime now, Duration wait) {
  Duration delay = now - due_.load(std::memory_order_relaxed);
  due_.store(now + std::max(wait, Duration::zero()), std::memory_order_relaxed);
  if (delay <= kLate) return;
  latest_delay_ = delay;
  ++late_turns_;
}

void CqLoop::GiveWay() {
  // A helper holds two gates, and could deadlock with the visitor if it waited for one of them.
  if (gate_ == nullptr || thread_owner_ != this) return;
  if (!helped_.empty() && !HasTimeToHelp()) HelpOthers();
  if (!gate_->IsWanted()) return;
  gate_->Leave();
  gate_->Enter();
}

Task CqLoop::TakeFirstTimer() {
  CqTimer* timer = timers_.begin()->second;
  timers_.erase(timers_.begin());
  return timer->TakeTask();
}

void CqLoop::RunDueTimers() {
  auto now = Now();
  while (!timers_.empty() && timers_.begin()->first.first <= now) {
    Task task = TakeFirstTimer();
    task();
    GiveWay();
  }
}

// Another thread may post more than a turn can run, an application's burst for one.
void CqLoop::RunPosted() {
  {
    MutexLock lock(&mutex_);
    if (running_.empty()) running_.swap(posted_);
    for (Task& task : posted_) running_.push_back(std::move(task));
    posted_.clear();
  }
  for (Task& task : local_) running_.push_back(std::move(task));
  local_.clear();
  if (running_.empty()) return;
  auto end = Now() + kPostedFor;
  constexpr int kBetweenLooks = 16;
  for (int i = 1; !running_.empty(); ++i) {
    Task task = std::move(running_.front());
    running_.pop_front();
    task();
    GiveWay();
    if (i % kBetweenLooks == 0 && Now() >= end) return;
  }
}

void CqLoop::RunRequests() {
  if (!HasRequests()) return;
  auto began = Now();
  auto end = began + kRequestsFor;
  do {
    requests_->RunOne();
    if (HasRequests()) concurrent_at_ = began;
    GiveWay();
  } while (HasRequests() && Now() < end);
}

// To be woken takes time: some 30 us on an idle virtual processor, more if it was idle for long.
// Whoever else can run does so meanwhile.
bool CqLoop::Next(Duration wait, void** tag, bool* ok) {
  // The loop leaves its gate only to sleep. If it left between two events, another loop could enter
  // and delay the next event.
  if (gate_ == nullptr || wait <= Duration::zero()) {
    GiveWay();
    return NextOutside(wait, tag, ok);
  }
  KVD_CHECK(helped_.empty());
  auto began = Now();
  sleeps_until_ = began + wait;
  gate_->Leave();
  bool event = NextOutside(wait, tag, ok);
  gate_->Enter();
  sleeps_until_ = kLongAgo;
  if (auto now = Now(); now - began >= kSleepMin) awake_since_ = now;
  return event;
}

MonotonicTime CqLoop::Yield(MonotonicTime now) {
  sched_yield();
  MonotonicTime resumed = Now();
  yields_.Charge(now, resumed);
  return resumed;
}

// A sleeping loop is woken by each request. On a shared core it then preempts the sender and
// handles that request alone, at more than twice the cost of one in a batch. So under concurrent
// requests the loop yields instead, unless that has recently lost the core for a whole time slice.
bool CqLoop::YieldForBatch(MonotonicTime began, void** tag, bool* ok) {
  constexpr int kYieldsMax = 3;
  constexpr Duration kConcurrentFor = milliseconds(5);
  if (began > concurrent_at_ + kConcurrentFor) return false;
  MonotonicTime now = began;
  for (int i = 0; i < kYieldsMax && yields_.Allows(now); ++i) {
    now = Yield(now);
    if (queue_->AsyncNext(tag, ok, FromNow(Duration::zero())) == grpc::CompletionQueue::GOT_EVENT)
      return true;
  }
  return false;
}

bool CqLoop::NextOutside(Duration wait, void** tag, bool* ok) {
  if (expected_ && wait > Duration::zero() && yields_.Allows(Now()) && patience_.Try()) {
    auto began = Now();
    auto end = began + std::min(wait, kLookFor);
    auto now = began;
    while (now < end) {
      auto status = queue_->AsyncNext(tag, ok, FromNow(Duration::zero()));
      if (status != grpc::CompletionQueue::TIMEOUT) {
        patience_.Found(true);
        return status == grpc::CompletionQueue::GOT_EVENT;
      }
      now = Yield(now);
    }
    patience_.Found(false);
    wait -= now - began;
  }
  if (wait > Duration::zero()) {
    auto began = Now();
    if (YieldForBatch(began, tag, ok)) return true;
    wait -= Now() - began;
  }
  return queue_->AsyncNext(tag, ok, FromNow(wait)) == grpc::CompletionQueue::GOT_EVENT;
}

void CqLoop::Proceed(void* tag, bool ok) {
  if (tag != static_cast<CqTag*>(&wakeup_)) return static_cast<CqTag*>(tag)->Proceed(ok);
  MutexLock lock(&mutex_);
  waking_ = false;
}

void CqLoop::TakeEvents(Duration wait) {
  int looks = HasRequests() ? kLooksWhenBusy : 1;
  void* tag = nullptr;
  bool ok = false;
  bool event = Next(wait, &tag, &ok);
  woken_ = Now();
  CheckIn(woken_, Duration::zero());
  for (int taken = 0; event || --looks > 0; event = Next(Duration::zero(), &tag, &ok)) {
    if (!event) continue;
    Proceed(tag, ok);
    GiveWay();
    if (++taken == kEventsPerTurn || Now() - woken_ >= kEventsFor) break;
  }
  if (!event) return;
  // gRPC polls the sockets only while the queue is empty. One connection can keep it from emptying,
  // because handling a call accepts the next. So the rest is taken before any of it is handled.
  std::vector<std::pair<void*, bool>> rest;
  for (looks = kLooksWhenBusy; looks > 0;) {
    if (Next(Duration::zero(), &tag, &ok)) {
      rest.emplace_back(tag, ok);
    } else {
      --looks;
    }
  }
  for (auto [next, succeeded] : rest) {
    RunDueTimers();
    Proceed(next, succeeded);
    GiveWay();
  }
}

Duration CqLoop::UntilWork() const {
  if (!local_.empty() || !running_.empty() || HasRequests()) return Duration::zero();
  Duration wait = std::chrono::seconds(1);
  if (!timers_.empty()) wait = std::min(wait, timers_.begin()->first.first - Now());
  return wait;
}

void CqLoop::Run() {
  RunsLoop runs_loop(this);
  thread_ = std::this_thread::get_id();
  is_running_ = true;
  current_ = thread_owner_ = this;
  due_ = woken_ = awake_since_ = Now();
  if (gate_ != nullptr) gate_->Enter();
  while (!stopped_) {
    RunDueTimers();
    RunRequests();
    // Behind the requests, so that what they and the events ask of the log is written together.
    RunPosted();
    HelpOthers();
    Duration wait = UntilWork();
    CheckIn(Now(), wait);
    TakeEvents(wait);
  }
  HelpOthers();
  if (gate_ != nullptr) gate_->Leave();
  current_ = thread_owner_ = nullptr;
  is_running_ = false;
}

void CqLoop::Drain(Duration quiet) {
  thread_ = std::this_thread::get_id();
  current_ = this;
  void* tag = nullptr;
  bool ok = false;
  // A completion may start another operation: a stream is finished after its last read has failed.
  // gRPC aborts the process if the queue is shut down by then.
  auto next = [&] {
    if (stream_operations_ > 0) return queue_->Next(&tag, &ok);
    return queue_->AsyncNext(&tag, &ok, FromNow(quiet)) == grpc::CompletionQueue::GOT_EVENT;
  };
  // Every accepted call needs a response, or its server never shuts down.
  if (requests_ != nullptr) requests_->RunAll();
  while (next()) {
    if (tag != static_cast<CqTag*>(&wakeup_)) static_cast<CqTag*>(tag)->Proceed(ok);
    if (requests_ != nullptr) requests_->RunAll();
  }
  // Another thread may have posted last, and not have come to set the alarm.
  while (setting_ != 0) std::this_thread::yield();
  queue_->Shutdown();
  while (queue_->Next(&tag, &ok)) {
    if (tag == static_cast<CqTag*>(&wakeup_)) continue;
    static_cast<CqTag*>(tag)->Proceed(ok);
  }
  // Destroying a task can cancel other timers.
  while (!timers_.empty()) TakeFirstTimer();
  if (requests_ != nullptr) requests_->Clear();
  running_.clear();
  local_.clear();
  current_ = nullptr;
  MutexLock lock(&mutex_);
  posted_.clear();
}

}  // namespace kvd
