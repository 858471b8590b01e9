#include "raft/rocks/spare_time.h"

#include <rocksdb/listener.h>
#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <mutex>
#include <set>
#include <thread>
#include <utility>

#include "proto/foundation/runtime/mutex.h"
#include "raft/rocks/starvation_guard.h"

namespace kvd::raft {
namespace {

using Clock = std::chrono::steady_clock;

enum Pool { kFlushes, kCompactions };

bool SetPolicy(pid_t thread, int policy) {
  sched_param parameters = {};
  return sched_setscheduler(thread, policy, &parameters) == 0;
}

class BackgroundThreads {
 public:
  // On the thread itself, around a job.
  void Begin(Pool pool, bool lags) {
    MutexLock lock(&mutex_);
    // Whatever the thread's policy is: a job that is given up ends without a word, and a thread
    // begins with the policy of the one that started it.
    waiting_[pool].erase(gettid());
    lags = lags || !guard_.Watch();
    bool wait = !lags && hurries_ == 0;
    if (SetPolicy(gettid(), wait ? SCHED_IDLE : SCHED_OTHER) && !lags)
      waiting_[pool].insert(gettid());
  }
  void End(Pool pool) {
    MutexLock lock(&mutex_);
    if (waiting_[pool].erase(gettid()) != 0) SetPolicy(gettid(), SCHED_OTHER);
    guard_.Unwatch();
  }

  void StartGuard() {
    guard_.Start([this](pid_t thread) {
      if (!mutex_.TryLock()) return false;
      bool waits = waiting_[kFlushes].contains(thread) || waiting_[kCompactions].contains(thread);
      SetPolicy(thread, waits && hurries_ == 0 ? SCHED_IDLE : SCHED_OTHER);
      mutex_.Unlock();
      return true;
    });
  }

  // Between Begin and End: sleeps for `time` at most. False if the thread is hurried.
  bool Sleep(Pool pool, Clock::duration time) {
    MutexLock lock(&mutex_);
    if (hurries_ == 0 && waiting_[pool].contains(gettid())) raised_.WaitFor(&mutex_, time);
    return hurries_ == 0 && waiting_[pool].contains(gettid());
  }

  void Raise(Pool pool) {
    MutexLock lock(&mutex_);
    for (pid_t thread : waiting_[pool]) SetPolicy(thread, SCHED_OTHER);
    waiting_[pool].clear();
    raised_.NotifyAll();
  }
  void AddHurry(int count) {
    MutexLock lock(&mutex_);
    hurries_ += count;
    // A compaction can last for a minute longer than the flush that was awaited.
    for (const std::set<pid_t>& threads : waiting_) {
      for (pid_t thread : threads) SetPolicy(thread, hurries_ == 0 ? SCHED_IDLE : SCHED_OTHER);
    }
    raised_.NotifyAll();
  }

 private:
  StarvationGuard guard_;
  Mutex mutex_;
  ConditionVariable raised_;
  std::array<std::set<pid_t>, 2> waiting_ ABSL_GUARDED_BY(mutex_);  // whose jobs do not lag
  int hurries_ ABSL_GUARDED_BY(mutex_) = 0;
};

// Never destroyed: RocksDB's threads end after everything else.
BackgroundThreads& Threads() {
  static auto* threads = new BackgroundThreads;
  return *threads;
}

bool CanComeBack() {
  bool can = false;
  std::thread([&] { can = SetPolicy(0, SCHED_IDLE) && SetPolicy(0, SCHED_OTHER); }).join();
  return can;
}

// Of one database.
class SpareTimeListener : public rocksdb::EventListener {
 public:
  SpareTimeListener(int unread_buffers_max, Clock::duration load_pause)
      : unread_buffers_max_(unread_buffers_max), load_pause_(load_pause) {}

  void set_buffers_max(int buffers) { buffers_max_ = buffers; }

  void NoteRead() {
    // Nearly all reads end here, without a write to memory that the loops share.
    if (reads_.load(std::memory_order_relaxed) >= kReadsMin || ++reads_ != kReadsMin) return;
    MutexLock lock(&mutex_);
    if (CompactionLags()) Threads().Raise(kCompactions);
  }

  void OnMemTableSealed(const rocksdb::MemTableInfo& /*info*/) override {
    MutexLock lock(&mutex_);
    ++unflushed_;
    ++uncompacted_;
    load_ends_ = Clock::now() + load_pause_;
    if (FlushLags()) Threads().Raise(kFlushes);
    if (CompactionLags()) Threads().Raise(kCompactions);
  }

  void OnFlushBegin(rocksdb::DB* /*db*/, const rocksdb::FlushJobInfo& /*info*/) override {
    MutexLock lock(&mutex_);
    Threads().Begin(kFlushes, FlushLags());
    // It takes along all that are full by now.
    in_flush_ = unflushed_;
  }
  void OnFlushCompleted(rocksdb::DB* /*db*/, const rocksdb::FlushJobInfo& /*info*/) override {
    MutexLock lock(&mutex_);
    Threads().End(kFlushes);
    unflushed_ = std::max(unflushed_ - in_flush_, 0);
    in_flush_ = 0;
  }

  void OnCompactionBegin(rocksdb::DB* /*db*/, const rocksdb::CompactionJobInfo& info) override {
    {
      MutexLock lock(&mutex_);
      Threads().Begin(kCompactions, CompactionLags());
      in_compaction_ = uncompacted_;
    }
    if (info.compaction_reason != rocksdb::CompactionReason::kLevelL0FilesNum) return;
    constexpr std::chrono::milliseconds kLookEvery(200);
    while (IsLoading() && Threads().Sleep(kCompactions, kLookEvery)) {
    }
  }
  void OnCompactionCompleted(rocksdb::DB* /*db*/,
                             const rocksdb::CompactionJobInfo& /*info*/) override {
    MutexLock lock(&mutex_);
    Threads().End(kCompactions);
    uncompacted_ -= std::exchange(in_compaction_, 0);
    reads_ = 0;
  }

 private:
  bool IsLoading() {
    MutexLock lock(&mutex_);
    return reads_ < kReadsMin && Clock::now() < load_ends_;
  }
  bool FlushLags() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return unflushed_ > 1; }
  bool CompactionLags() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return uncompacted_ >=
           std::max<int>(buffers_max_, reads_ >= kReadsMin ? 0 : unread_buffers_max_);
  }

  const int unread_buffers_max_;
  const Clock::duration load_pause_;
  std::atomic<int> buffers_max_ = kBuffersMax;
  std::atomic<int> reads_ = 0;  // since a compaction ended, up to about kReadsMin
  Mutex mutex_;
  // Buffers that are full: not flushed yet, and of these in the flush under way; not compacted yet,
  // and of these in the compaction under way.
  int unflushed_ ABSL_GUARDED_BY(mutex_) = 0;
  int in_flush_ ABSL_GUARDED_BY(mutex_) = 0;
  int uncompacted_ ABSL_GUARDED_BY(mutex_) = 0;
  int in_compaction_ ABSL_GUARDED_BY(mutex_) = 0;
  Clock::time_point load_ends_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

std::shared_ptr<rocksdb::EventListener> NewSpareTimeListener(int unread_buffers_max,
                                                             std::chrono::seconds load_pause) {
  static const bool can_come_back = CanComeBack();
  if (!can_come_back) return nullptr;
  return std::make_shared<SpareTimeListener>(unread_buffers_max, load_pause);
}

void NoteRead(rocksdb::EventListener* listener) {
  static_cast<SpareTimeListener*>(listener)->NoteRead();
}

void SetBuffersMax(rocksdb::EventListener* listener, int buffers) {
  static_cast<SpareTimeListener*>(listener)->set_buffers_max(buffers);
}

void GuardIdleThreads() {
  static std::once_flag started;
  std::call_once(started, [] { Threads().StartGuard(); });
}

Hurry::Hurry() { Threads().AddHurry(1); }
Hurry::~Hurry() { Threads().AddHurry(-1); }

}  // namespace kvd::raft
