#include "client/lib/kv/session_thread.h"

#include "absl/strings/str_cat.h"
#include "client/lib/connection/waiter.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::client {

std::shared_ptr<SessionThread> SessionThread::Start(const SessionOptions& options,
                                                    const Security& security) {
  std::shared_ptr<SessionThread> thread(new SessionThread(options, security));
  // In a forked process this copy stays, and with it all that must not be destroyed there.
  thread->thread_ = std::thread([thread] {
    thread->loop_.Run();
    // All operations on this queue have a StreamTag, so no further event can arrive.
    thread->loop_.Drain(Duration::zero());
  });
  return thread;
}

void SessionThread::End() {
  if (process_.forked()) return;
  if (OnThread()) {
    EndCalls();
    loop_.Stop();
    thread_.detach();
    return;
  }
  Run([this] { EndCalls(); });
  loop_.Stop();
  thread_.join();
}

void SessionThread::EndCalls() {
  network_.Stop();
  surveys_.Stop();
  std::deque<Task> rest;
  {
    MutexLock lock(&mutex_);
    ended_ = true;
    rest.swap(tasks_);
  }
  for (Task& task : rest) task();
  session_.FailAll();
}

absl::Status SessionThread::CheckMayWait(std::string_view method) const {
  if (process_.forked()) return process_.Check();
  if (!OnThread()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat(ToAbsl(method),
                   " was called in a callback of the same client and would wait for that "
                   "callback to return: call an Async method there, or use another thread"));
}

bool SessionThread::Post(Task task) {
  {
    MutexLock lock(&mutex_);
    if (ended_) return false;
    tasks_.push_back(std::move(task));
  }
  loop_.Post([this] { RunNext(); });
  return true;
}

void SessionThread::RunNext() {
  Task task;
  {
    MutexLock lock(&mutex_);
    if (tasks_.empty()) return;
    task = std::move(tasks_.front());
    tasks_.pop_front();
  }
  task();
}

bool SessionThread::Run(const std::function<void()>& f) {
  Waiter<bool> done;
  bool runs = Post([&] {
    f();
    done.Set(true);
  });
  return runs && done.Wait();
}

}  // namespace kvd::client
